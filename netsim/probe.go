package netsim

import (
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// probe is a running measurement of the path from the registry.
type probe struct {
	swarm.ProbeOrigin
	conn   *vnet.Conn
	headAt swarm.Time // when the answer begins
}

// probeOrigin measures the round trip to the registry and, if bytes are asked for, how long they take.
func (h *host) probeOrigin(a swarm.ProbeOrigin) {
	delay, key := h.w.Topo.OriginDelay(h.id), h.newKey()
	c, head := h.origin.conns.Take(h.now, 2*delay)
	if h.origin.probes == nil {
		h.origin.probes = map[uint64]probe{}
	}
	h.origin.probes[key] = probe{a, c, h.now.Add(head)}
	switch {
	case h.w.originError(h.id, h.now) != 0:
		h.scheduleLocal(head, vnet.Event{Kind: vnet.EventOriginFailed, Xfer: key})
	case a.Bytes == 0: // the daemon asks twice
		h.scheduleLocal(head+2*delay, vnet.Event{Kind: vnet.EventOriginDone, Xfer: key})
	default:
		h.counts.OriginRequests++
		fl := vnet.Flow{
			Src: vnet.OriginNode, Dst: h.id, PartSize: a.Bytes, Size: a.Bytes, Blob: h.blobIndex(a.Digest),
			Flags: vnet.FlagWhole, MaxRate: h.w.Topo.MaxOriginRate(h.id),
		}
		rate := min(h.w.Topo.Nodes[h.id].Down, float64(h.w.Topo.Scenario.Origin.Egress), fl.MaxRate)
		begin := head - delay + c.SlowStart(h.w.Topo, h.now, a.Bytes, 2*delay, rate)
		h.out.Commands = append(h.out.Commands, vnet.Command{At: h.now.Add(max(begin, time.Duration(h.w.Window))), Op: vnet.StartFlow, Key: key, Flow: fl})
	}
}

// handleProbe tells the core when a probe has ended.
func (h *host) handleProbe(p probe, ev *vnet.Event) {
	if ev.Kind != vnet.EventOriginDone && ev.Kind != vnet.EventOriginFailed {
		return
	}
	delete(h.origin.probes, ev.Xfer)
	result := swarm.OriginProbed{Digest: p.Digest, Origin: p.Origin, Bytes: p.Bytes}
	if ev.Kind == vnet.EventOriginDone {
		h.origin.conns.Release(p.conn, h.now)
		h.counts.BySource[vnet.SourceOrigin] += p.Bytes
		h.counts.DuplicateBytes += p.Bytes
		result.RTT, result.Took = max(2*h.w.Topo.OriginDelay(h.id), 1), max(h.now.Sub(p.headAt), 1)
	}
	h.step(result)
}
