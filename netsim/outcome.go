package netsim

import (
	"slices"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// result returns the result of the run so far.
func (w *world) result() *report.Result {
	t := w.Topo
	w.Finish()
	r := &report.Result{
		Scenario: t.Scenario.Name, System: "meshd", Seed: t.Scenario.Seed, Nodes: len(t.Nodes), Zones: len(t.Scenario.Zones), Bytes: t.Scenario.ImageSize(),
	}
	var outcomes []report.Outcome
	var c vnet.Counts
	for _, h := range w.hosts {
		c.Add(&h.counts)
		if h.client.started == vnet.Never && w.arrivals[h.id] == vnet.Never {
			continue
		}
		o := report.Outcome{
			Name: t.Nodes[h.id].Name, Zone: t.Scenario.Zones[t.ZoneOf[h.id]].Name, Arrival: w.arrivals[h.id].Sub(vnet.PullStart),
			Judged: t.Judged(h.id), Killed: h.dead, GaveUp: giveUps[h.giveUpReason()], Wait: h.longestWait(),
		}
		o.Took, o.First, o.Done = h.pullTimes()
		o.End = h.client.ended.Sub(vnet.PullStart)
		outcomes = append(outcomes, o)
	}
	report.SetOutcomes(r, outcomes)
	report.SetPartners(r, w.partnersOfHosts())
	w.Net.FillResult(r, &c)
	return r
}

// giveUps has the text for each reason for giving up, as a Result shows it.
var giveUps = map[swarm.GiveUpReason]string{
	swarm.GaveUpOrigin:    "the origin failed and nobody else had it",
	swarm.GaveUpCorrupt:   "the data did not match the digest",
	swarm.GaveUpAbandoned: "nobody read it any more",
	swarm.GaveUpStore:     "the store could not take it",
}

// giveUpReason returns why the host gave up its first failed layer; 0 if none failed.
func (h *host) giveUpReason() swarm.GiveUpReason {
	for i := range h.pulls {
		if r := h.pulls[i].giveUpReason; r != 0 {
			return r
		}
	}
	return 0
}

// bound returns the lower bound of the times in this run. It is called before the run begins, while
// the disks have only what the scenario puts there.
func (w *world) bound() report.Bound {
	m := w.Topo.Missing()
	for b := range w.layers.list {
		present := w.layers.list[b].presentIn // Missing has left these out already
		pieces := w.layers.list[b].layout.Pieces()
		anywhere := swarm.NewBitmap(pieces)
		inZone := make([]swarm.Bitmap, len(m.Zone))
		for _, h := range w.hosts {
			if h.pulls[b].count == 0 || slices.Contains(present, w.Topo.Refs[h.id].Zone) {
				continue
			}
			zone := w.Topo.ZoneOf[h.id]
			if inZone[zone].Len() == 0 {
				inZone[zone] = swarm.NewBitmap(pieces)
			}
			for i := range swarm.PieceIndex(pieces) {
				if !h.pulls[b].have.Has(i) {
					continue
				}
				size := h.pieceSize(int32(b), uint32(i))
				m.Node[h.id] -= size
				if !inZone[zone].Has(i) {
					inZone[zone].Set(i)
					m.Zone[zone] -= size
				}
				if !anywhere.Has(i) && len(present) == 0 {
					anywhere.Set(i)
					m.Anywhere -= size
				}
			}
		}
	}
	return w.Topo.Bound(m)
}
