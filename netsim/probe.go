package netsim

import (
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// probe is a running measurement of the round trip to the registry.
type probe struct {
	swarm.ProbeOrigin
	conn *vnet.Conn
}

// probeOrigin measures the round trip to the registry.
func (h *host) probeOrigin(a swarm.ProbeOrigin) {
	delay, key := h.w.Topo.OriginDelay(h.id), h.newKey()
	c, head := h.origin.conns.Take(h.now, 2*delay)
	if h.origin.probes == nil {
		h.origin.probes = map[uint64]probe{}
	}
	h.origin.probes[key] = probe{a, c}
	if h.w.originError(h.id, h.now) != 0 {
		h.scheduleLocal(head, vnet.Event{Kind: vnet.EventOriginFailed, Xfer: key})
		return
	}
	h.scheduleLocal(head+2*delay, vnet.Event{Kind: vnet.EventOriginDone, Xfer: key}) // the daemon asks twice
}

// handleProbe tells the core when a probe has ended.
func (h *host) handleProbe(p probe, ev *vnet.Event) {
	delete(h.origin.probes, ev.Xfer)
	result := swarm.OriginProbed{Digest: p.Digest, Origin: p.Origin, Access: p.Access}
	if ev.Kind == vnet.EventOriginDone {
		h.origin.conns.Release(p.conn, h.now)
		result.RTT = max(2*h.w.Topo.OriginDelay(h.id), 1)
	}
	h.step(result)
}
