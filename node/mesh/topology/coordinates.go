package topology

import (
	"crypto/sha256"
	"math"
	"time"

	"github.com/hashicorp/serf/coordinate"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/dht/gossip"
)

const (
	usableError      = 0.5                   // coordinates with a larger error are not used
	maxStep          = 25 * time.Millisecond // largest move by one sample
	minRTT           = 2 * time.Millisecond  // shorter RTTs count as this, or noise would dominate
	maxErrorRise     = 0.05                  // largest increase of this node's error by one sample
	maxDeviation     = time.Second           // samples that deviate more are ignored
	minError         = 0.05                  // smaller errors count as this
	distrustAt       = 3                     // from this many strikes on a coordinate is not used
	maxStrikes       = 6
	contradictFactor = 3 // an estimate contradicts an RTT if off by this factor plus slack
	contradictSlack  = 5 * time.Millisecond
)

// coordinates maintains this node's Vivaldi coordinate. It is not safe for concurrent use.
type coordinates struct{ client *coordinate.Client }

// newCoordinates returns a coordinate close to the origin, at a point derived from the node's id.
// So no two nodes start at the same point, where they could not tell in which direction to move.
func newCoordinates(self peer.ID) *coordinates {
	conf := coordinate.DefaultConfig()
	conf.AdjustmentWindowSize = 0
	c, err := coordinate.NewClient(conf)
	if err != nil {
		panic(err) // cannot happen: the dimensions are constant
	}
	at := c.GetCoordinate()
	sum := sha256.Sum256([]byte(self))
	for i := range at.Vec {
		at.Vec[i] = (float64(sum[i]) - 127.5) * 1e-6
	}
	if err := c.SetCoordinate(at); err != nil {
		panic(err) // cannot happen: it is the client's own coordinate
	}
	return &coordinates{c}
}

// own returns this node's coordinate.
func (s *coordinates) own() gossip.Coordinate {
	at := s.client.GetCoordinate()
	c := gossip.Coordinate{Height: float32(at.Height), Error: float32(min(at.Error, 1.5))}
	for i := range c.Vec {
		c.Vec[i] = float32(at.Vec[i])
	}
	return c
}

// sample updates this node's coordinate with an RTT measured to a peer and the coordinate that the
// peer claims. strikes counts the measurements that contradicted the peer's coordinate.
func (s *coordinates) sample(id peer.ID, claimed *gossip.Coordinate, rtt time.Duration, strikes *int) {
	if claimed == nil || rtt <= 0 {
		return
	}
	other := fromGossip(claimed)
	before := s.client.GetCoordinate()
	dist := before.DistanceTo(other)
	switch {
	case before.Error > usableError: // learn from every sample at first
	case other.Error > usableError:
		return
	case contradicts(dist, rtt):
		*strikes = min(*strikes+1, maxStrikes)
	default:
		*strikes = max(*strikes-1, 0)
	}
	if *strikes >= distrustAt || max(dist-rtt, rtt-dist) > maxDeviation {
		return
	}
	other.Error = max(other.Error, minError)
	after, err := s.client.Update(string(id), other, max(rtt, minRTT))
	if err != nil { // the RTT is above 10 s
		return
	}
	s.limitStep(before, after)
}

// limitStep makes sure that one sample moves this node's coordinate by at most maxStep, and raises
// its error by at most maxErrorRise.
func (s *coordinates) limitStep(before, after *coordinate.Coordinate) {
	step := maxStep.Seconds()
	var moved float64
	for i := range after.Vec {
		moved += (after.Vec[i] - before.Vec[i]) * (after.Vec[i] - before.Vec[i])
	}
	if moved = math.Sqrt(moved); moved > step {
		for i := range after.Vec {
			after.Vec[i] = before.Vec[i] + (after.Vec[i]-before.Vec[i])*step/moved
		}
	}
	after.Height = min(max(after.Height, before.Height-step, coordinate.DefaultConfig().HeightMin), before.Height+step)
	after.Error = min(after.Error, before.Error+maxErrorRise)
	s.client.SetCoordinate(after) //nolint:errcheck // a valid coordinate with a bounded change is valid
}

// estimate returns the RTT to a peer at the claimed coordinate, and the sum of both coordinates'
// errors. It returns 0 if either coordinate is not good enough.
func (s *coordinates) estimate(claimed *gossip.Coordinate, strikes int) (rtt time.Duration, relError float64) {
	if claimed == nil || strikes >= distrustAt {
		return 0, 0
	}
	own, other := s.client.GetCoordinate(), fromGossip(claimed)
	if own.Error > usableError || other.Error > usableError {
		return 0, 0
	}
	return max(own.DistanceTo(other), time.Microsecond), own.Error + max(other.Error, minError)
}

// forget removes the RTTs measured to a peer so far, which would otherwise smooth the next ones.
func (s *coordinates) forget(id peer.ID) { s.client.ForgetNode(string(id)) }

// contradicts reports whether an estimated and a measured RTT differ so much that the coordinates
// behind the estimate must be wrong.
func contradicts(estimate, rtt time.Duration) bool {
	return estimate > contradictFactor*rtt+contradictSlack || rtt > contradictFactor*estimate+contradictSlack
}

func fromGossip(c *gossip.Coordinate) *coordinate.Coordinate {
	out := &coordinate.Coordinate{
		Vec: make([]float64, len(c.Vec)), Height: float64(c.Height), Error: float64(c.Error),
	}
	for i, f := range c.Vec {
		out.Vec[i] = float64(f)
	}
	return out
}
