package vnet

import (
	"cmp"
	"slices"

	"github.com/meshd-project/meshd/netsim/report"
)

// Counts are the figures that each node counts for itself. The other figures about traffic are
// counted by the network.
type Counts struct {
	BySource       [numSources]int64
	DuplicateBytes int64 // of pieces that the node had already
	CorruptBytes   int64 // that failed the hash check
	Messages       int64
	MessageBytes   int64
	OriginRequests int64
	Requests       int64 // for pieces, to peers
	Busy           int64 // requests that a busy peer refused
	Pieces         int64 // stored
	Quarantines    int64
	WrongBytes     int64 // in blobs that the client was told are verified
	TaintedBytes   int64 // that the client read before the check of the whole blob failed
}

// Add adds the counts of another node.
func (c *Counts) Add(o *Counts) {
	for i := range c.BySource {
		c.BySource[i] += o.BySource[i]
	}
	c.DuplicateBytes += o.DuplicateBytes
	c.CorruptBytes += o.CorruptBytes
	c.Messages += o.Messages
	c.MessageBytes += o.MessageBytes
	c.OriginRequests += o.OriginRequests
	c.Requests += o.Requests
	c.Busy += o.Busy
	c.Quarantines += o.Quarantines
	c.WrongBytes += o.WrongBytes
	c.TaintedBytes += o.TaintedBytes
}

// FillResult sets the figures about traffic in r: what the network carried, and c, the sum of what
// the nodes counted.
func (net *Network) FillResult(r *report.Result, c *Counts) {
	l := &net.traffic
	report.SetCopies(r, net.topo.Scenario.ZoneNames(), int(net.topo.OriginZone), l.origin, l.into)
	r.OriginRequests, r.Between = c.OriginRequests, l.between
	if moved := float64(l.total); moved > 0 {
		r.Duplicates, r.MessageShare = float64(l.wasted+c.DuplicateBytes+c.CorruptBytes)/moved, float64(c.MessageBytes)/moved
	}
	r.BySource = map[string]int64{}
	for i, name := range sourceNames {
		r.BySource[name] = c.BySource[i]
	}
	r.Messages, r.MessageBytes = c.Messages, c.MessageBytes
	r.Requests, r.Busy, r.Quarantines = c.Requests, c.Busy, c.Quarantines
	r.WrongBytes, r.TaintedBytes = c.WrongBytes, c.TaintedBytes
	net.fillSeries(r)
}

// fillSeries sets the load of the shared links and the bytes by source over time.
func (net *Network) fillSeries(r *report.Result) {
	r.Series, r.Pipes = map[string][]float64{}, map[string][]float64{}
	for i, name := range sourceNames {
		r.Series[name] = perSecond(net.traffic.bySource[i])
	}
	for l, bytes := range net.traffic.links {
		if l < 2*len(net.topo.Nodes) || bytes == 0 || net.isCreditLink(int32(l)) {
			continue
		}
		name := net.linkName(int32(l))
		rates := perSecond(net.traffic.pipes[int32(l)])
		r.Pipes[name] = rates
		load := report.LinkLoad{Name: name, Bytes: bytes}
		if cap := net.widest[l]; len(rates) > 0 && cap > 0 && cap < 1e15 {
			load.Peak = slices.Max(rates) / cap
		}
		r.Links = append(r.Links, load)
	}
	slices.SortFunc(r.Links, func(a, b report.LinkLoad) int { return cmp.Compare(a.Name, b.Name) })
}

func perSecond(bins []float64) []float64 {
	out := make([]float64, len(bins))
	for i, b := range bins {
		out[i] = b / report.BinS
	}
	return out
}

func (net *Network) linkName(l int32) string {
	zones := int32(len(net.topo.Scenario.Zones))
	switch {
	case l == net.OriginEgress():
		return "origin"
	case l == net.processors():
		return "processors"
	case l >= net.originLimit(0):
		return "origin limit of " + net.topo.Nodes[l-net.originLimit(0)].Name
	case l > net.OriginEgress():
		k := l - net.OriginEgress() - 1
		return net.topo.Scenario.Zones[k/zones].Name + " to " + net.topo.Scenario.Zones[k%zones].Name
	case (l-net.PipeOut(0))%2 == 0:
		return "out of " + net.topo.Scenario.Zones[(l-net.PipeOut(0))/2].Name
	}
	return "into " + net.topo.Scenario.Zones[(l-net.PipeOut(0))/2].Name
}
