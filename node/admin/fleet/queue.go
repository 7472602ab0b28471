package fleet

import (
	"cmp"
	"slices"
	"sync"

	"github.com/meshd-project/meshd/node/mesh/topology"
)

// isSuspect reports whether a member has lately failed to answer a ping or a dial.
func isSuspect(m topology.Member) bool { return m.Silent || !m.Connected && m.Failures > 0 }

// queue decides in which order members are asked. Each zone is a lane, and the suspects of all
// zones are another. The next member comes from the lane with the fewest open questions. So
// members that have failed together cannot occupy more than their lane's share of the workers
// while other members wait.
type queue struct {
	mu    sync.Mutex // guards lanes and their fields
	lanes []*lane    // with members that wait
}

type lane struct {
	waiting []int // positions of members
	open    int
}

func newQueue(members []topology.Member) *queue {
	type key struct {
		zone     string
		suspects bool
	}
	q, byKey := new(queue), make(map[key]*lane)
	for i, m := range members {
		k := key{zone: m.Zone}
		if isSuspect(m) {
			k = key{suspects: true}
		}
		if byKey[k] == nil {
			byKey[k] = new(lane)
			q.lanes = append(q.lanes, byKey[k])
		}
		byKey[k].waiting = append(byKey[k].waiting, i)
	}
	return q
}

// work calls ask with the position of one member after the other, until none waits.
func (q *queue) work(ask func(int)) {
	for l, i := q.next(nil); l != nil; l, i = q.next(l) {
		ask(i)
	}
}

// next ends a question in the lane last, which may be nil, and begins the next question. It
// returns a nil lane if no member waits.
func (q *queue) next(last *lane) (l *lane, member int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if last != nil {
		last.open--
	}
	if q.lanes = slices.DeleteFunc(q.lanes, func(l *lane) bool { return len(l.waiting) == 0 }); len(q.lanes) == 0 {
		return nil, 0
	}
	l = slices.MinFunc(q.lanes, func(a, b *lane) int { return cmp.Compare(a.open, b.open) })
	l.open++
	member, l.waiting = l.waiting[0], l.waiting[1:]
	return l, member
}
