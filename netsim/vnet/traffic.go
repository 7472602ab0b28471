package vnet

import (
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/report"
)

// Sources of the bytes that a node receives.
const (
	SourceOrigin = iota
	SourceZone
	SourceOtherZone
	numSources
)

var sourceNames = [numSources]string{"origin", "zone", "other_zone"}

// traffic counts the bytes that were moved, by link and over time.
type traffic struct {
	links    []int64
	bySource [numSources][]float64 // for each bin
	pipes    map[int32][]float64
	into     []int64   // by zone, from outside
	between  [][]int64 // as Result.Between
	origin   int64
	wasted   int64 // by transfers that were stopped
	total    int64
}

func newTraffic(t *Topology, links int) traffic {
	zones := len(t.Scenario.Zones)
	l := traffic{links: make([]int64, links), pipes: map[int32][]float64{}, into: make([]int64, zones)}
	for range zones + 1 {
		l.between = append(l.between, make([]int64, zones))
	}
	return l
}

// add counts n bytes that flow i moved in its current stretch, in the totals and over time.
func (l *traffic) add(net *Network, i int32, n int64) {
	l.count(net, i, n)
	l.draw(net, i, float64(n)-net.progress[i].drawn)
	fl := &net.flows[i]
	source := fl.source(net.topo)
	l.bySource[source] = addEvenly(l.bySource[source], fl.began, net.now, float64(n))
}

// count adds n bytes of flow i to the totals.
func (l *traffic) count(net *Network, i int32, n int64) {
	l.total += n
	fl, over := &net.flows[i], &net.solver.flows[i]
	for _, k := range over.links[:over.n] {
		l.links[k] += n
	}
	if fl.Src == OriginNode {
		l.origin += n
	}
	if fl.via == noForwarder {
		l.addHop(net.topo, fl.Src, fl.Dst, n)
	} else {
		l.addHop(net.topo, fl.Src, fl.via, n)
		l.addHop(net.topo, fl.via, fl.Dst, n)
	}
}

// source returns SourceOrigin, SourceZone or SourceOtherZone.
func (fl *Flow) source(t *Topology) int {
	switch {
	case fl.Src == OriginNode:
		return SourceOrigin
	case t.Nodes[fl.Src].Zone != t.Nodes[fl.Dst].Zone:
		return SourceOtherZone
	}
	return SourceZone
}

// addHop counts n bytes that went straight from src to dst.
func (l *traffic) addHop(t *Topology, src, dst int32, n int64) {
	from, to, row := t.OriginZone, t.ZoneOf[dst], int32(len(l.into))
	if src != OriginNode {
		from, row = t.ZoneOf[src], t.ZoneOf[src]
	}
	l.between[row][to] += n
	if from != to {
		l.into[to] += n
	}
}

// draw adds n bytes to the series of the shared links that flow i crosses. The flow has moved them
// at a constant rate since that rate was set.
func (l *traffic) draw(net *Network, i int32, n float64) {
	over := &net.solver.flows[i]
	for _, k := range over.links[:over.n] {
		if int(k) >= 2*len(net.topo.Nodes) {
			l.pipes[k] = addEvenly(l.pipes[k], net.progress[i].last, net.now, n)
		}
	}
}

const binWidth = swarm.Time(report.Bin)

// addEvenly adds n to a series with one value for each bin of time. It spreads n evenly over the
// time between from and to, and returns the series.
func addEvenly(series []float64, from, to swarm.Time, n float64) []float64 {
	first, last := int(from/binWidth), int(to/binWidth)
	for len(series) <= last {
		series = append(series, 0)
	}
	if first == last {
		series[last] += n
		return series
	}
	whole := float64(to - from)
	for b := first; b <= last; b++ {
		lo, hi := max(from, swarm.Time(b)*binWidth), min(to, swarm.Time(b+1)*binWidth)
		series[b] += n * float64(hi-lo) / whole
	}
	return series
}

// storeTime returns how long a node takes to hash and write n bytes after the last of them
// arrived.
func (t *Topology) storeTime(n int64) time.Duration {
	return time.Duration(float64(n) / float64(t.Scenario.Delays.Store) * 1e9)
}
