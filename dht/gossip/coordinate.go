package gossip

import (
	"encoding/binary"
	"math"

	"github.com/meshd-project/meshd/internal/codec"
)

// Dimensions is the number of components of a coordinate's vector.
const Dimensions = 8

// Limits on the numbers in a coordinate that this node accepts.
const (
	maxSeconds = 10  // for each component: no round trip on earth takes longer
	maxError   = 1.5 // the initial error in Vivaldi
)

// Coordinate is a node's position in Vivaldi's space of round trips. The distance between two
// nodes estimates the RTT between them. All fields but Error are in seconds.
type Coordinate struct {
	Vec    [Dimensions]float32
	Height float32 // latency of the node's access link, at least 0
	Error  float32 // the node's estimate of the relative error: 0 = exact, 1.5 = unknown
}

// valid reports whether the numbers are finite and within the limits. It cannot tell whether they
// are true; that would take a measurement of round trips.
func (c Coordinate) valid() bool {
	// false for NaN
	within := func(f float32, low, high float64) bool { return float64(f) >= low && float64(f) <= high }
	for _, f := range c.Vec {
		if !within(f, -maxSeconds, maxSeconds) {
			return false
		}
	}
	return within(c.Height, 0, maxSeconds) && within(c.Error, 0, maxError)
}

// fields returns pointers to all numbers of the coordinate, in the order that they have in
// messages.
func (c *Coordinate) fields() []*float32 {
	out := make([]*float32, 0, Dimensions+2)
	for i := range c.Vec {
		out = append(out, &c.Vec[i])
	}
	return append(out, &c.Height, &c.Error)
}

func (c *Coordinate) code(to *codec.Codec) {
	for _, f := range c.fields() {
		raw := binary.BigEndian.AppendUint32(nil, math.Float32bits(*f))
		if to.Raw(raw); to.Reading() {
			*f = math.Float32frombits(binary.BigEndian.Uint32(raw))
		}
	}
	if !c.valid() {
		to.Fail("coordinate")
	}
}
