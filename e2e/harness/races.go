package harness

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// firstRace is how long a pull lasts before its first race.
const firstRace = 2 * time.Second

// Races has the bytes that the nodes of each zone have read from the registry to test whether it is
// faster than their peers. They do so in any pull that is slow, also because the machine is busy.
type Races map[string]int64

// Add counts the races of a node.
func (r Races) Add(s Status) { r[s.Zone] += s.RaceBytes() }

// Since returns the races that have run since the earlier counts.
func (r Races) Since(earlier Races) Races {
	later := Races{}
	for zone, bytes := range r {
		later[zone] = bytes - earlier[zone]
	}
	return later
}

// Lost returns how many bytes the registry may send beyond one copy of size bytes because of these
// races. For each zone that is at most the budget of a first race: three steps, or 1 % of size.
func (r Races) Lost(size int64) (sum int64) {
	for _, bytes := range r {
		sum += min(bytes, swarm.RaceBudget(size, firstRace))
	}
	return sum
}

// Races returns the races of the running nodes.
func (m *Mesh) Races(t testing.TB) Races {
	t.Helper()
	r := Races{}
	for _, n := range m.Nodes {
		if n.Running() {
			r.Add(n.Status(t))
		}
	}
	return r
}
