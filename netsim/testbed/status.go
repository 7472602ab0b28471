package testbed

import "encoding/json"

// Status is the part of a node's /v1/status that labs and tests read.
type Status struct {
	PeerID         string           `json:"peer_id"`
	Zone           string           `json:"zone"`
	Seed           bool             `json:"seed"`
	Peers          Count            `json:"peers"`
	Pulls          Count            `json:"pulls"`
	Quarantined    Count            `json:"quarantined"`
	BytesIn        Source           `json:"bytes_in"`  // taken in from each source
	BytesOut       Source           `json:"bytes_out"` // sent to peers in the node's own zone and in other zones
	OriginRequests int64            `json:"origin_requests"`
	OriginBytes    map[string]int64 `json:"origin_bytes"` // by reason
	DuplicateBytes int64            `json:"duplicate_bytes"`
	StreamedBytes  int64            `json:"streamed_bytes"`
	NotKept        *struct {
		Why string `json:"why"`
	} `json:"not_kept"`
}

// RaceBytes returns what the node has read from origins to test whether they beat its peers.
func (s Status) RaceBytes() int64 { return s.OriginBytes["probe"] }

// Source has a number of bytes for each kind of source.
type Source struct {
	Disk      int64 `json:"disk"`
	Zone      int64 `json:"zone"`
	OtherZone int64 `json:"other_zone"`
	Origin    int64 `json:"origin"`
}

// Network returns the bytes that came from or went to other hosts: all but those from disk.
func (a Source) Network() int64 { return a.Zone + a.OtherZone + a.Origin }

// Plus returns the sum of both.
func (a Source) Plus(b Source) Source {
	return Source{a.Disk + b.Disk, a.Zone + b.Zone, a.OtherZone + b.OtherZone, a.Origin + b.Origin}
}

// Minus returns the bytes that came since the earlier counts b.
func (a Source) Minus(b Source) Source {
	return Source{a.Disk - b.Disk, a.Zone - b.Zone, a.OtherZone - b.OtherZone, a.Origin - b.Origin}
}

// Count is a value of the status that is given as a number or as a list. N is the number, or the
// length of the list.
type Count struct{ N int }

// UnmarshalJSON implements json.Unmarshaler.
func (c *Count) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &c.N) == nil {
		return nil
	}
	var list []json.RawMessage
	err := json.Unmarshal(data, &list)
	c.N = len(list)
	return err
}
