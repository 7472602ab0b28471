package netsim

import (
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// kill ends a node's process. Its connections are reset, and its peers learn at once that it is
// gone. If silent is set, there is no reset, and the peers learn it only after Delays.Detect.
func (w *world) kill(i int32, now swarm.Time, silent bool) {
	h := w.hosts[i]
	if h.dead {
		return
	}
	h.dead = true
	if h.client.started == vnet.Never && w.arrivals[i] != vnet.Never || h.client.started != vnet.Never && h.client.ended == 0 {
		w.openPulls--
	}
	notice := time.Duration(0)
	if silent {
		notice = time.Duration(w.Topo.Scenario.Delays.Detect)
	}
	for _, fl := range w.Net.KillNode(i) {
		switch {
		case fl.Src == vnet.OriginNode, silent:
		case fl.Src == i:
			w.notify(fl.Dst, i, now, 0, vnet.Event{Kind: vnet.EventTransferReset, Xfer: fl.Key})
		case fl.Dst == i:
			w.notify(fl.Src, i, now, 0, vnet.Event{Kind: vnet.EventTransferReset, Xfer: fl.Key})
		default: // the node forwarded it
			w.notify(fl.Dst, i, now, 0, vnet.Event{Kind: vnet.EventTransferReset, Xfer: fl.Key})
			w.notify(fl.Src, i, now, 0, vnet.Event{Kind: vnet.EventTransferReset, Xfer: fl.Key})
		}
	}
	if !silent {
		for _, u := range h.uploads {
			w.notify(u.to, i, now, 0, vnet.Event{Kind: vnet.EventTransferReset, Xfer: u.xfer})
		}
		for _, r := range h.requests {
			w.notify(r.to, i, now, 0, vnet.Event{Kind: vnet.EventRequestCancelled, Xfer: r.xfer})
		}
	}
	for _, o := range w.hosts {
		if !o.dead && o.knows(i) {
			w.notify(o.id, i, now, notice, vnet.Event{Kind: vnet.EventPeerLost})
		}
	}
}

// lacksForwarder reports whether two nodes cannot dial each other, and no node runs that could forward
// their messages.
func (w *world) lacksForwarder(a, b int32) bool {
	nodes := w.Topo.Nodes
	forwards := func(h *host) bool { return !nodes[h.id].Unreachable && !h.dead && !h.stopped }
	return nodes[a].Unreachable && nodes[b].Unreachable && !slices.ContainsFunc(w.hosts, forwards)
}

// notify schedules an event that tells one node (to) something about another (from). It arrives
// after the given time plus the delay of a message between the two.
func (w *world) notify(to, from int32, now swarm.Time, after time.Duration, ev vnet.Event) {
	ev.At, ev.Node, ev.From = now.Add(after+w.Topo.MessageDelay(from, to)), to, from
	w.Events.Put(ev)
}

// setStopped suspends a node's process if on is set, and otherwise lets it continue. The
// connections of a suspended process stay open.
func (w *world) setStopped(i int32, on bool) {
	h := w.hosts[i]
	if h.dead || h.stopped == on {
		return
	}
	h.stopped = on
	by := 1
	if !on {
		by = -1
		for _, ev := range h.heldEvents {
			ev.At = w.Now
			w.Events.Put(ev)
		}
		h.heldEvents = nil
		w.Events.Put(vnet.Event{At: w.Now, Node: i, Kind: vnet.EventWake})
	}
	w.Net.BlockLink(w.Net.Uplink(i), by)
	w.Net.BlockLink(w.Net.Downlink(i), by)
}

// cutZone takes a zone off the network for the time d. The connections between the zone and other
// zones break only if d is longer than Delays.Detect.
func (w *world) cutZone(zone int32, now swarm.Time, d time.Duration) {
	w.cutUntil[zone] = max(w.cutUntil[zone], now.Add(d))
	links := []int32{w.Net.PipeIn(zone), w.Net.PipeOut(zone)}
	for _, l := range links {
		w.Net.BlockLink(l, 1)
	}
	detect := time.Duration(w.Topo.Scenario.Delays.Detect)
	w.Schedule(now.Add(d), func(now swarm.Time) {
		for _, l := range links {
			w.Net.BlockLink(l, -1)
		}
		if d > detect {
			w.acrossZone(zone, func(a, b int32) { w.notify(a, b, now, reconnect, vnet.Event{Kind: vnet.EventPeerFound}) })
		}
	})
	if d > detect {
		w.Schedule(now.Add(detect), func(now swarm.Time) {
			w.acrossZone(zone, func(a, b int32) { w.notify(a, b, now, 0, vnet.Event{Kind: vnet.EventPeerLost}) })
			w.breakZoneFlows(zone, now)
		})
	}
}

// reconnect is the time from the end of a cut until the nodes inside and outside of the zone are
// connected again, if the cut has broken their connections.
const reconnect = time.Second

// acrossZone calls f(a, b) for all living nodes a and b if one is inside the zone, the other is
// outside, and a knew b at the start.
func (w *world) acrossZone(zone int32, f func(a, b int32)) {
	known := make([]vnet.NodeSet, len(w.Topo.Nodes))
	for i := range known {
		known[i] = w.Topo.KnownAtStart(int32(i))
	}
	for _, a := range w.Topo.Zones[zone] {
		for b := range w.Topo.Nodes {
			if w.Topo.Nodes[b].Zone == zone || w.hosts[a].dead || w.hosts[b].dead {
				continue
			}
			if known[a].Has(int32(b)) {
				f(a, int32(b))
			}
			if known[b].Has(a) {
				f(int32(b), a)
			}
		}
	}
}

// breakZoneFlows stops the transfers into and out of a zone, because their connections are lost.
func (w *world) breakZoneFlows(zone int32, now swarm.Time) {
	for _, l := range []int32{w.Net.PipeIn(zone), w.Net.PipeOut(zone)} {
		for _, fl := range w.Net.StopAll(l) {
			if fl.Src == vnet.OriginNode {
				w.Events.Put(vnet.Event{At: now, Node: fl.Dst, Kind: vnet.EventOriginFailed, Xfer: fl.Key, Load: uint8(swarm.OriginUnreachable)})
				continue
			}
			w.Events.Put(vnet.Event{At: now, Node: fl.Dst, From: fl.Src, Kind: vnet.EventTransferReset, Xfer: fl.Key})
			w.Events.Put(vnet.Event{At: now, Node: fl.Src, From: fl.Dst, Kind: vnet.EventTransferReset, Xfer: fl.Key})
		}
	}
}

// stopOrigin makes the registry unreachable for the time d, or for good if d is 0, and breaks off
// its responses.
func (w *world) stopOrigin(now swarm.Time, d time.Duration) {
	w.originDownUntil = vnet.Never
	if d > 0 {
		w.originDownUntil = now.Add(d)
	}
	for _, fl := range w.Net.StopAll(w.Net.OriginEgress()) {
		w.Events.Put(vnet.Event{At: now, Node: fl.Dst, Kind: vnet.EventOriginFailed, Xfer: fl.Key, Load: uint8(swarm.OriginUnreachable)})
	}
}

// scheduleStrike schedules the begin and the end of a fault that hits one node, one zone or the
// registry. Its times count from vnet.PullStart.
func (w *world) scheduleStrike(k vnet.Strike) {
	at := vnet.PullStart.Add(k.At)
	switch i, zone := int32(k.Node), int32(k.Zone); k.Harm {
	case vnet.HarmCut:
		w.Schedule(at, func(now swarm.Time) { w.cutZone(zone, now, k.For) })
	case vnet.HarmPipe:
		w.ScheduleScaling(k, w.Net.PipeIn(zone), w.Net.PipeOut(zone))
	case vnet.HarmOrigin:
		w.Schedule(at, func(now swarm.Time) { w.stopOrigin(now, k.For) })
	case vnet.HarmKill:
		w.Schedule(at, func(now swarm.Time) { w.kill(i, now, k.Silent) })
	case vnet.HarmStop:
		w.Schedule(at, func(swarm.Time) { w.setStopped(i, true) })
		if k.For > 0 {
			w.Schedule(at.Add(k.For), func(swarm.Time) { w.setStopped(i, false) })
		}
	case vnet.HarmSlow:
		w.ScheduleScaling(k, w.Net.Uplink(i), w.Net.Downlink(i))
	}
}
