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
