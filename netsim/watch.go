package netsim

import (
	"cmp"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// watcher detects the end of a run, and a run without progress.
type watcher struct {
	w          *world
	progress   func(report.Progress)
	calls      int
	moves      int64 // pieces that came, and reports of their progress
	openPulls  int
	lastChange swarm.Time // when something last changed, or was still expected to
	endAt      swarm.Time // when the run ends; 0 while pulls are open
}

// check reports whether the run is over. It fails if a rule is broken, or if nothing has changed
// for vnet.StallTimeout.
func (v *watcher) check() (bool, error) {
	w := v.w
	if err := cmp.Or(w.firstViolation(), w.recorder.failure()); err != nil {
		return false, err
	}
	if w.openPulls == 0 {
		return v.settled(), nil
	}
	if v.calls++; v.calls%256 != 0 {
		return false, nil
	}
	var pieces, reports int64
	for _, h := range w.hosts {
		pieces, reports = pieces+h.counts.Pieces, reports+h.reports
	}
	if v.progress != nil {
		var total int64
		for _, l := range w.layers.list {
			total += int64(l.layout.Pieces())
		}
		v.progress(report.Progress{Virtual: time.Duration(w.Now), Pieces: pieces, Total: total * int64(len(w.Topo.Hosts)), Open: w.openPulls})
	}
	if pieces+reports != v.moves || w.openPulls != v.openPulls || w.expectsChange() {
		v.moves, v.openPulls, v.lastChange = pieces+reports, w.openPulls, w.Now
	}
	if w.Now.Sub(v.lastChange) > vnet.StallTimeout {
		return false, w.stalled(fmt.Sprintf("no piece has moved for %v", vnet.StallTimeout))
	}
	return false, nil
}

// settled is called once all pulls have ended. It reports whether Scenario.Settle is over.
func (v *watcher) settled() bool {
	if v.endAt == 0 {
		v.endAt = v.w.Now.Add(time.Duration(v.w.Topo.Scenario.Settle))
		v.w.Schedule(v.endAt, func(swarm.Time) {}) // the engine needs something to wait for
	}
	return v.w.Now >= v.endAt
}

// expectsChange reports whether something scheduled is still to come: a fault, its end, or the
// start of a pull.
func (w *world) expectsChange() bool {
	if w.Engine.Pending() || w.originDownUntil > w.Now && w.originDownUntil != vnet.Never {
		return true
	}
	for _, h := range w.hosts {
		if at := w.arrivals[h.id]; !h.dead && at != vnet.Never && at > w.Now {
			return true
		}
	}
	return false
}

// stalled returns the error of a run that stopped early, with what each host waits for.
func (w *world) stalled(why string) *report.StalledError {
	var waits []string
	for _, h := range w.hosts {
		if h.dead || h.client.ended != 0 || w.arrivals[h.id] == vnet.Never {
			continue
		}
		waits = append(waits, h.describeWait())
	}
	return report.NewStalled(time.Duration(w.Now), why, waits)
}

// describeWait returns a line about a host whose pull has not ended: how far it is and what it
// waits for.
func (h *host) describeWait() string {
	name := h.w.Topo.Nodes[h.id].Name
	if h.client.started == vnet.Never {
		return name + " has not started to pull"
	}
	if h.stopped {
		return name + " is stopped"
	}
	for b := range h.pulls {
		p := &h.pulls[b]
		if !p.wanted || p.ended {
			continue
		}
		text := fmt.Sprintf("%s has %d of %d pieces of layer %d", name, p.count, p.have.Len(), b)
		for _, r := range h.requests {
			if r.blob == int32(b) {
				text += fmt.Sprintf(", waits %v for piece %d of %s", h.now.Sub(r.sentAt).Round(time.Millisecond), r.piece, h.w.Topo.Nodes[r.to].Name)
			}
		}
		if len(h.origin.fetches) > 0 {
			text += ", waits for the origin"
		}
		if len(h.requests) == 0 && len(h.origin.fetches) == 0 {
			text += ", has no request under way"
		}
		return text
	}
	return name + " has nothing left to fetch"
}
