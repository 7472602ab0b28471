package netsim

import (
	"math"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// turns says when a host has a processor. Between its turns the host waits while other hosts run.
// The network goes on meanwhile, because the kernel receives and sends. When its turn comes, the
// host handles at once what has arrived.
type turns struct {
	waitsFrom, waitsUntil swarm.Time   // the last or next time without a processor
	late                  []vnet.Event // came while the host waited
}

// waits reports whether the host waits for a processor now.
func (h *host) waits() bool {
	p, t := &h.w.Topo.Scenario.Processors, &h.turns
	if p.Wait == 0 {
		return false
	}
	for h.now >= t.waitsUntil {
		t.waitsFrom = t.waitsUntil.Add(h.drawTime(time.Duration(p.Turn)))
		t.waitsUntil = t.waitsFrom.Add(h.drawTime(time.Duration(p.Wait)))
	}
	return h.now >= t.waitsFrom
}

// drawTime draws a time with an exponential distribution.
func (h *host) drawTime(mean time.Duration) time.Duration {
	return time.Duration(-math.Log(1-h.rng.Float64()) * float64(mean))
}

// next returns when the host can do something that is due at the time due. It considers only the
// next period without a processor.
func (t *turns) next(due swarm.Time) swarm.Time {
	if len(t.late) > 0 || due >= t.waitsFrom && due < t.waitsUntil {
		return t.waitsUntil
	}
	return due
}

// handleLate handles the events that came while the host waited.
func (h *host) handleLate() {
	late := h.turns.late
	h.turns.late = nil
	for i := range late {
		h.dispatch(&late[i])
	}
}

// waiting returns for how long the host waits for a processor in each second, on average.
func (h *host) waiting() time.Duration {
	p := &h.w.Topo.Scenario.Processors
	if p.Wait == 0 {
		return 0
	}
	return time.Duration(float64(time.Second) * float64(p.Wait) / float64(p.Wait+p.Turn))
}
