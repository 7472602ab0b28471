package meshsize

// Sizes are numbers of members. Start from Default or Lowered. Where a Config has the zero value,
// Default applies.
type Sizes struct {
	// Prompt is the largest mesh in which members send a presence as soon as they meet a new one.
	Prompt int
	// AskAll is the largest mesh in which a node that wants a blob greets all members.
	AskAll int
	// Small is the largest mesh in which all nodes know each other and stay connected.
	Small int
	// Large is the size from which a node connects to most members only for requests, and places its
	// DHT records without knowing all nodes.
	Large int
	// NoLongerLarge is the size below which the DHT of a shrinking mesh has small buckets again.
	NoLongerLarge int
	// Roster is the most members that a hello lists. In a larger mesh a node knows only a few members
	// of each other zone. Nodes refuse a hello with more members than Default has here.
	Roster int

	// The other fields limit with how many peers a node deals. They have to shrink with the sizes
	// above, or each of 40 nodes would still reach all others.

	// ShortRoster is how many members the hello of a dialer lists in a large mesh.
	ShortRoster int
	// RemoteRoster is how many places of a roster are reserved for members of other zones.
	RemoteRoster int
	// Contacts is how many members of each other zone, besides its seeds, a zone is told about.
	Contacts int
	// HelloBurst is how many of the peers that it dials for requests a node of a large mesh greets
	// without a pause. With the default, their rosters name nearly all members of a zone of 5,000.
	HelloBurst int
	// ZoneNeighbours is to how many members of a large zone a node stays connected.
	ZoneNeighbours int
	// LargeBucket is the size of the DHT's buckets in a large mesh. In a small one it is 10.
	LargeBucket int
	// SwarmNeighbours is the mean number of peers of its zone with which a node exchanges the piece
	// state of a blob.
	SwarmNeighbours int
	// Importers is how many nodes of a zone bring a blob into it.
	Importers int
	// Cell is the most hosts of a large zone that join a swarm at the same host, on average.
	Cell int
}

// Default returns the sizes that ship.
func Default() Sizes {
	return Sizes{
		Prompt:          20,
		AskAll:          32,
		Small:           64,
		Large:           200,
		NoLongerLarge:   150,
		Roster:          256,
		ShortRoster:     16,
		RemoteRoster:    48,
		Contacts:        8,
		HelloBurst:      128,
		ZoneNeighbours:  16,
		LargeBucket:     20,
		SwarmNeighbours: 24,
		Importers:       24,
		Cell:            100,
	}
}

// Lowered returns sizes with which 40 nodes take the code paths of a large mesh.
func Lowered() Sizes {
	return Sizes{
		Prompt:          4,
		AskAll:          5,
		Small:           11,
		Large:           12,
		NoLongerLarge:   9,
		Roster:          16,
		ShortRoster:     3,
		RemoteRoster:    8,
		Contacts:        4,
		HelloBurst:      8,
		ZoneNeighbours:  3,
		LargeBucket:     11,
		SwarmNeighbours: 8,
		Importers:       4,
		Cell:            20,
	}
}

// OrDefault returns s, or Default if s is the zero value.
func (s Sizes) OrDefault() Sizes {
	if s == (Sizes{}) {
		return Default()
	}
	return s
}
