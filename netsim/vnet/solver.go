package vnet

import (
	"math"
	"slices"
)

// maxPath is the most links that a flow crosses: uplink, pipe out of a zone, pair pipe, pipe into
// a zone and downlink, all twice if a third node forwards it, the processors and the credit.
const maxPath = 12

// solver shares the capacity of links among flows by max-min fairness: a flow can get more only if
// it takes from another flow that has no more than itself.
//
// Each link has a level: the rate of those of its flows that no other link limits further. The
// rate of a flow is the lowest level on its path, or its own cap. The level of a link depends on
// the levels of the other links of its flows. So the solver recomputes each link whose inputs
// changed, until no level changes any more.
//
// At that point, each flow below its own cap crosses a full link on which no flow has a higher
// rate, which is the definition of max-min fairness. The computation ends because the lowest level
// settles first, then the next (Charny, Clark and Jain 1995). The cost of a change depends on the
// flows that it affects, not on the size of the network.
type solver struct {
	links     []link
	levels    []float64 // by link; +Inf while the link is not full
	flows     []path
	rates     []float64 // by flow, as of the last solve
	isTouched []bool    // by flow: it is in touched
	free      []int32
	// tolerance is the relative change of a level below which other links are not recomputed. Zero
	// is exact up to rounding.
	tolerance float64

	queue   []int32    // links to recompute, in order
	touched []crossing // flows whose rate may have changed, each with the link where that was noticed first
	changed []int32
	demand  []float64
}

type link struct {
	cap   float64 // bytes per second; +Inf: no limit
	flows []crossing
	dirty bool
}

// crossing is an entry in a link's list of flows. It has copies of what the computation of the
// link's level needs, so that a flow over only two links need not be looked up.
type crossing struct {
	flow int32
	link int32
	peer int32 // the other link of a flow over two links; -1: see its path
	cap  float64
}

type path struct {
	links [maxPath]int32
	n     int8
	cap   float64
}

func newSolver(links int) *solver {
	s := &solver{links: make([]link, links), levels: make([]float64, links)}
	for i := range s.links {
		s.links[i].cap, s.levels[i] = math.Inf(1), math.Inf(1)
	}
	return s
}

// setCap changes the capacity of a link.
func (s *solver) setCap(l int32, cap float64) {
	if s.links[l].cap != cap {
		s.links[l].cap = cap
		s.markDirty(l)
	}
}

// add adds a flow that crosses the given links and gets at most cap bytes per second. It returns
// the index of the flow, which has a rate after the next call of solve.
func (s *solver) add(links []int32, cap float64) int32 {
	var f int32
	if n := len(s.free); n > 0 {
		f, s.free = s.free[n-1], s.free[:n-1]
	} else {
		s.flows, s.rates, s.isTouched = append(s.flows, path{}), append(s.rates, 0), append(s.isTouched, false)
		f = int32(len(s.flows) - 1)
	}
	p := &s.flows[f]
	*p = path{n: int8(len(links)), cap: cap}
	s.rates[f] = 0
	for i, l := range links {
		c := crossing{flow: f, link: l, peer: -1, cap: cap}
		if len(links) == 2 {
			c.peer = links[1-i]
		}
		p.links[i] = l
		s.links[l].flows = append(s.links[l].flows, c)
		s.markDirty(l)
		s.markTouched(c)
	}
	return f
}

// remove removes a flow from its links. Its index may be used for a later flow.
func (s *solver) remove(f int32) {
	p := &s.flows[f]
	for _, l := range p.links[:p.n] {
		list := s.links[l].flows
		last := len(list) - 1
		list[s.indexOf(l, f)] = list[last]
		s.links[l].flows = list[:last]
		s.markDirty(l)
	}
	p.n = 0
	s.free = append(s.free, f)
	if s.isTouched[f] {
		s.isTouched[f] = false
		s.touched = slices.DeleteFunc(s.touched, func(c crossing) bool { return c.flow == f })
	}
}

// setFlowCap changes the cap of a flow. With 0 the flow stands still.
func (s *solver) setFlowCap(f int32, cap float64) {
	p := &s.flows[f]
	p.cap = cap
	for _, l := range p.links[:p.n] {
		c := &s.links[l].flows[s.indexOf(l, f)]
		c.cap = cap
		s.markDirty(l)
		s.markTouched(*c)
	}
}

// indexOf returns the index of a flow in a link's list. Lists are short, except for pipes between
// zones.
func (s *solver) indexOf(l, f int32) int {
	return slices.IndexFunc(s.links[l].flows, func(c crossing) bool { return c.flow == f })
}

// rate returns the bytes per second of a flow, as of the last solve.
func (s *solver) rate(f int32) float64 { return s.rates[f] }

// solve recomputes the levels and returns the flows whose rate changed. The list is valid until
// the next call.
func (s *solver) solve() []int32 {
	for i := 0; i < len(s.queue); i++ {
		s.updateLevel(s.queue[i])
	}
	s.queue = s.queue[:0]
	s.changed = s.changed[:0]
	for i := range s.touched {
		c := &s.touched[i]
		s.isTouched[c.flow] = false
		r := min(c.cap, s.levels[c.link])
		if c.peer >= 0 {
			r = min(r, s.levels[c.peer])
		} else {
			r = s.lowestLevel(&s.flows[c.flow], -1, -1)
		}
		if r != s.rates[c.flow] {
			s.rates[c.flow] = r
			s.changed = append(s.changed, c.flow)
		}
	}
	s.touched = s.touched[:0]
	return s.changed
}

func (s *solver) markDirty(l int32) {
	if k := &s.links[l]; !k.dirty {
		k.dirty = true
		s.queue = append(s.queue, l)
	}
}

func (s *solver) markTouched(c crossing) {
	if !s.isTouched[c.flow] {
		s.isTouched[c.flow] = true
		s.touched = append(s.touched, c)
	}
}

// lowestLevel returns the lowest level on a path, or the path's cap if that is lower. It ignores
// the links skip and skipToo; -1 stands for no link.
func (s *solver) lowestLevel(p *path, skip, skipToo int32) float64 {
	r := p.cap
	for _, l := range p.links[:p.n] {
		if l != skip && l != skipToo {
			r = min(r, s.levels[l])
		}
	}
	return r
}

// updateLevel recomputes the level of a link and marks the links that depend on it.
func (s *solver) updateLevel(l int32) {
	k := &s.links[l]
	k.dirty = false
	old := s.levels[l]
	level := s.computeLevel(l, k)
	s.levels[l] = level
	if nearlyEqual(old, level, s.tolerance) {
		return
	}
	for i := range k.flows {
		c := &k.flows[i]
		s.markTouched(*c)
		if c.peer >= 0 {
			s.demandChanged(c.peer, min(c.cap, old), min(c.cap, level))
			continue
		}
		p := &s.flows[c.flow]
		for _, m := range p.links[:p.n] {
			if m != l && !s.links[m].dirty {
				o := s.lowestLevel(p, l, m)
				s.demandChanged(m, min(o, old), min(o, level))
			}
		}
	}
}

// demandChanged is called when the demand of a flow on link m may have changed from one value
// (was) to another (is). The demand is the lowest level on the flow's other links. If the change
// can affect the level of m, m is marked for recomputation. It cannot if both values are at or
// above that level.
func (s *solver) demandChanged(m int32, was, is float64) {
	if was != is && min(was, is) < s.levels[m] {
		s.markDirty(m)
	}
}

// computeLevel computes the level of a link: flows that demand less than the level get what they
// demand, the others share the rest.
func (s *solver) computeLevel(l int32, k *link) float64 {
	if math.IsInf(k.cap, 1) {
		return k.cap
	}
	if cap(s.demand) < len(k.flows) {
		s.demand = make([]float64, 2*len(k.flows))
	}
	demand := s.demand[:len(k.flows)]
	sum := 0.0
	for i := range k.flows {
		c := &k.flows[i]
		d := c.cap
		if c.peer >= 0 {
			d = min(d, s.levels[c.peer])
		} else {
			d = s.lowestLevel(&s.flows[c.flow], l, -1)
		}
		demand[i] = d
		sum += d
	}
	if sum <= k.cap {
		return math.Inf(1)
	}
	left, rest := k.cap, demand
	for {
		level := left / float64(len(rest))
		n := 0
		for _, d := range rest {
			if d < level {
				left -= d
			} else {
				rest[n] = d
				n++
			}
		}
		if n == len(rest) || n == 0 {
			return level
		}
		rest = rest[:n]
	}
}

// nearlyEqual reports whether two levels differ by no more than a relative tolerance, or by
// rounding.
func nearlyEqual(a, b, tolerance float64) bool {
	return a == b || math.Abs(a-b) <= max(tolerance, 1e-12)*min(a, b)
}
