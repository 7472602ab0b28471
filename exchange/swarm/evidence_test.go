package swarm

import (
	"testing"
	"time"
)

func TestNeighbourCannotHoldNodeBackForEver(t *testing.T) {
	for name, lie := range map[string]Probe{
		"a probe that never ends": {Begins: true, Holds: MaxVerdictTime},
		"a verdict without gain":  {Holds: MaxVerdictTime},
	} {
		var ev evidence
		began := Time(time.Hour)
		now := began
		for ev.adopt(now, lie); ev.refutes(now) && now < 2*began; ev.adopt(now, lie) {
			now = now.Add(tickInterval)
		}
		if held := now.Sub(began); held != MaxVerdictTime {
			t.Errorf("%s holds for %v, want %v", name, held, MaxVerdictTime)
		}
	}
}

// The rates may have matched by chance, and this host's link may be wider.
func TestFullLinkOfNeighbourCountsOnlyForAWhile(t *testing.T) {
	const size, rate = 1 << 30, 100e6
	s := newScript(t, "one", "other")
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})
	s.have(size, false, "one", "other")
	s.step(Reading{Digest: s.d, Reader: 1, End: -1})
	o := &s.c.blobs[s.d].origin
	o.speed().debt.inflow.add(o.now, rate)
	ev, inflow := &o.speed().evidence, o.inflow(o.speed())
	ev.hearFull(o.now, inflow)
	if o.gains() || !ev.isFull(o.now, inflow) {
		t.Fatal("the neighbour's verdict was not adopted")
	}
	if later := o.now.Add(MaxVerdictTime + 1); ev.isFull(later, inflow) || ev.fullAtNeighbour(later) != 0 {
		t.Errorf("it still counts after %v", MaxVerdictTime)
	}
}
