// Package history remembers what a node did:
//
//	history.go   the traffic of the last hour, and how fast blobs are arriving, from samples of the
//	             exchange's counters
//	limits.go    which rate limits that traffic has reached
//	totals.go    bytes and pulls of each hour of the last 30 days
//	zonebytes.go the bytes among those that entered the node's zone, and that were served there
//	pulls.go     the pulls of clients (Pulls), which it learns from their requests
//	versions.go  which of several pulls from one repository a request belongs to
//	pull.go      a Pull: where its bytes came from, for whom the client waited, why it failed
//	bypass.go    clients that were refused, and have pulled from the registry itself
//	pulltext.go  how the node saves them
//
// Everything is bounded in size and age. A disk that is full, slow or damaged never delays a pull or a
// start: the history then only forgets more.
package history

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	interval = 2 * time.Second // between samples
	// StepLength is how much time a Step covers.
	StepLength = 10 * time.Second
	maxSteps   = int64(time.Hour / StepLength)
	// rateSamples is over how many samples the rate of a pull is measured.
	rateSamples = 3
)

// Step is the traffic of a short time.
type Step struct {
	Start       time.Time        `json:"start"`
	BytesIn     exchange.Sources `json:"bytes_in"`
	BytesOut    int64            `json:"bytes_out"`    // sent to peers
	ClientBytes int64            `json:"client_bytes"` // sent to clients on this host
	Steady      Steady           `json:"-"`
}

// Steady is the part of a Step in which the node waited for bytes without a break. Only its rate says
// how fast bytes can come: the rest of the step may have been idle.
type Steady struct {
	Time                    time.Duration
	Zone, OtherZone, Origin int64
}

// History has the traffic of the last hour. The zero value is empty. All methods may be called from
// any goroutine.
type History struct {
	Totals Totals

	mu      sync.Mutex
	steps   [maxSteps]Step  // a step is at its number since 1970 modulo maxSteps
	zone    string          // that the node is in
	last    exchange.Status // the last sample
	samples []sample        // at most rateSamples, the oldest first
}

// sample is how much of each blob had arrived at some time.
type sample struct {
	at    time.Time
	bytes map[digest.Digest]int64 // by name in the store
}

// Run takes samples of status until ctx is done. The node is in zone for that time. The counters in
// status have to start at 0 before each Run.
func (h *History) Run(ctx context.Context, zone string, status func() exchange.Status) error {
	h.mu.Lock()
	h.zone = zone
	h.last, h.samples = exchange.Status{}, nil
	h.mu.Unlock()
	for sleep.For(ctx, interval) {
		h.add(status(), time.Now())
	}
	h.add(status(), time.Now())
	return nil
}

// add takes a sample.
func (h *History) add(now exchange.Status, at time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	traffic := Step{
		BytesIn: exchange.Sources{
			Disk: now.BytesIn.Disk - h.last.BytesIn.Disk, Zone: now.BytesIn.Zone - h.last.BytesIn.Zone,
			OtherZone: now.BytesIn.OtherZone - h.last.BytesIn.OtherZone, Origin: now.BytesIn.Origin - h.last.BytesIn.Origin,
		},
		BytesOut:    now.BytesOut.Zone + now.BytesOut.OtherZone - h.last.BytesOut.Zone - h.last.BytesOut.OtherZone,
		ClientBytes: now.ClientBytes - h.last.ClientBytes,
	}
	s := sample{at: at, bytes: make(map[digest.Digest]int64, len(now.Pulls))}
	for _, p := range now.Pulls {
		s.bytes[p.Name] = received(p)
	}
	if n := len(h.samples); n > 0 && s.continues(h.samples[n-1]) {
		in := traffic.BytesIn
		traffic.Steady = Steady{at.Sub(h.samples[n-1].at), in.Zone, in.OtherZone, in.Origin}
	}
	if traffic != (Step{}) {
		h.count(traffic, at)
		h.Totals.add(at, Total{Pulled: traffic.ClientBytes, Origin: traffic.BytesIn.Origin})
	}
	h.Totals.addZoneBytes(at, h.zone, ZoneBytesOf(now).minus(ZoneBytesOf(h.last)))
	h.last = now
	h.samples = append(h.samples[max(0, len(h.samples)+1-rateSamples):], s)
}

// continues reports whether a blob that was arriving at an earlier sample is still arriving.
func (s sample) continues(earlier sample) bool {
	for name := range s.bytes {
		if _, ok := earlier.bytes[name]; ok {
			return true
		}
	}
	return false
}

// count adds traffic to the step at a time. mu is held.
func (h *History) count(traffic Step, at time.Time) {
	start := at.UTC().Truncate(StepLength)
	s := &h.steps[start.Unix()/int64(StepLength/time.Second)%maxSteps]
	if !s.Start.Equal(start) {
		*s = Step{Start: start}
	}
	s.BytesIn.Disk += traffic.BytesIn.Disk
	s.BytesIn.Zone += traffic.BytesIn.Zone
	s.BytesIn.OtherZone += traffic.BytesIn.OtherZone
	s.BytesIn.Origin += traffic.BytesIn.Origin
	s.BytesOut += traffic.BytesOut
	s.ClientBytes += traffic.ClientBytes
	s.Steady.Time += traffic.Steady.Time
	s.Steady.Zone += traffic.Steady.Zone
	s.Steady.OtherZone += traffic.Steady.OtherZone
	s.Steady.Origin += traffic.Steady.Origin
}

// Steps returns the steps of the last hour that had traffic, the oldest first.
func (h *History) Steps(now time.Time) []Step {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := []Step{}
	for _, s := range h.steps {
		if age := now.Sub(s.Start); age >= 0 && age < time.Hour {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Step) int { return a.Start.Compare(b.Start) })
	return out
}

// Rate returns how fast a blob is arriving, in bytes a second.
func (h *History) Rate(p exchange.Pull, now time.Time) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	since, before := p.Started, int64(0)
	for _, s := range h.samples {
		if bytes, ok := s.bytes[p.Name]; ok {
			since, before = s.at, bytes
			break
		}
	}
	// A blob that has just begun to arrive would have any rate.
	took := max(now.Sub(since), time.Second)
	return max(0, int64(float64(received(p)-before)/took.Seconds()))
}

// received returns how many bytes of a blob have come over the network.
func received(p exchange.Pull) int64 { return p.BytesIn.Zone + p.BytesIn.OtherZone + p.BytesIn.Origin }
