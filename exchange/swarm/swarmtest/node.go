package swarmtest

import (
	"fmt"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// Node is a simulated node: a swarm.Core with a simulated store and driver.
type Node struct {
	ID   swarm.PeerID
	Zone string
	Seed bool
	Core *swarm.Core

	// Ways to misbehave.
	FalseAttester bool    // reads wrong bytes from the origin and signs their hashes
	FalseBytes    byte    // selects the wrong bytes: nodes with the same value sign the same hashes
	SendsCorrupt  bool    // sends bytes that do not match their hash
	ClaimsAll     bool    // says in every Hello that it has all pieces
	Silent        bool    // accepts requests and never responds
	BlocksAll     bool    // says that it has all, denies every claim, and serves nothing
	TrickleRate   float64 // does the same as BlocksAll, but serves every piece at this many bytes per second; 0: off
	NeverFinishes bool    // reads a blob of unknown size from the origin for ever, and sends nothing
	Dead, Stopped bool    // killed; or its process is paused

	TurnsAway map[swarm.PeerID]bool // peers for whose control connections it has no room

	SlowFactor float64       // divides the rate of its uploads
	OriginRate float64       // of its requests to the origin, in bytes per second; 0: Origin.Rate
	OriginRTT  time.Duration // as its probes find it; 0: Net.LatencyBetweenZones

	// Results.
	DoneAt         swarm.Time // 0: it does not have the blob
	GaveUp         swarm.GiveUpReason
	GaveUpAt       swarm.Time
	FromOrigin     int64 // bytes received, here and below
	FromZone       int64
	FromOtherZones int64
	Duplicate      int64
	Quarantined    []swarm.PeerID // one element for each Quarantine action

	net            *Net
	have           swarm.Bitmap
	corrupt        map[swarm.PieceIndex]swarm.PeerID // pieces with wrong bytes, and the node that they come from
	attester       map[swarm.PieceIndex]swarm.PeerID
	distrust       map[swarm.PeerID]bool
	stoppedFetches map[uint64]bool
	cancelled      map[string]bool
	uploads        map[uint64]func(ok bool, busy swarm.RefusePiece)
	nextTick       swarm.Time
	cutOff         map[swarm.PeerID]bool
}

func (nd *Node) reset() {
	nd.have = swarm.NewBitmap(swarm.LayoutOf(nd.net.Size).Pieces())
	nd.corrupt = map[swarm.PieceIndex]swarm.PeerID{}
	nd.attester = map[swarm.PieceIndex]swarm.PeerID{}
}

// Want makes the node want the blob and opens a reader for all of it. size is -1 if it does not
// know the size.
func (nd *Node) Want(size int64) {
	nd.want(size, swarm.Foreground)
	nd.Read(0, -1)
}

// Preheat makes the node want the blob without a reader.
func (nd *Node) Preheat(size int64) { nd.want(size, swarm.Background) }

func (nd *Node) want(size int64, class swarm.Class) {
	nd.Step(swarm.Wanted{
		Digest: nd.net.Digest, Size: size, Class: class, Layer: nd.net.Layer,
		Origin: swarm.OriginRef{Registry: "registry.example", Repository: "team/app"},
	})
}

// Read opens a local reader for the bytes from off to end; -1 is the end of the blob.
func (nd *Node) Read(off, end int64) {
	nd.Step(swarm.Reading{Digest: nd.net.Digest, Reader: 1, Off: off, End: end})
}

// Kill ends a node. The others see their connections to it break.
func (nd *Node) Kill() {
	nd.Dead = true
	for _, o := range nd.net.nodes {
		if !o.Dead {
			nd.net.after(nd.net.latency(nd, o), func() { o.Step(swarm.MemberLost{ID: nd.ID}) })
		}
	}
}

// Step passes an event to the node's core and carries out the actions that follow.
func (nd *Node) Step(ev swarm.Event) {
	if nd.Dead || nd.Stopped {
		return
	}
	acts := nd.Core.Step(nd.net.now, ev, nil)
	if nd.net.AfterStep != nil {
		nd.net.AfterStep(nd, ev)
	}
	for _, a := range acts {
		if nd.net.Trace != nil {
			fmt.Fprintf(nd.net.Trace, "%v %s %s\n", nd.net.Now().Round(10*time.Microsecond), nd.ID, Describe(a))
		}
		nd.act(a)
	}
	nd.scheduleTick()
}

// scheduleTick keeps one Tick scheduled for the core's deadline.
func (nd *Node) scheduleTick() {
	at, ok := nd.Core.Deadline()
	if !ok || nd.nextTick != 0 && nd.nextTick <= at {
		return
	}
	nd.nextTick = max(at, nd.net.now)
	due := nd.nextTick
	nd.net.after(due.Sub(nd.net.now), func() {
		if nd.nextTick == due {
			nd.nextTick = 0
			nd.Step(swarm.Tick{})
		}
	})
}

// CorruptPieces returns how many pieces the node has with wrong bytes.
func (nd *Node) CorruptPieces() int { return len(nd.corrupt) }
