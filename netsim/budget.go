package netsim

import (
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// raceLog records what a host's races against the registry have read, as seen from outside its
// core. A race reads in steps.
type raceLog struct {
	step   uint64       // the request of the last step
	begun  []swarm.Time // when each race began
	pieces []racedPiece // that steps have brought
	wonAt  swarm.Time   // when a race was first won; 0: never
}

type racedPiece struct {
	at    swarm.Time
	bytes int64
}

// noteFetch notes a request to the registry. A step that follows another at once continues its race.
func (l *raceLog) noteFetch(now swarm.Time, a swarm.FetchOrigin) {
	switch a.Why {
	case swarm.PeersLate:
		l.noteWin(now)
	case swarm.TimesOrigin:
		if n := len(l.pieces); n == 0 || now.Sub(l.pieces[n-1].at) > time.Second {
			l.begun = append(l.begun, now)
		}
		l.step = a.Fetch
	}
}

func (l *raceLog) noteMessage(now swarm.Time, m swarm.Message) {
	if r, ok := m.(swarm.Race); ok && r.News == swarm.RaceWon {
		l.noteWin(now)
	}
}

func (l *raceLog) noteWin(now swarm.Time) {
	if l.wonAt == 0 {
		l.wonAt = now
	}
}

func (l *raceLog) notePiece(now swarm.Time, fetch uint64, bytes int64) {
	if fetch == l.step {
		l.pieces = append(l.pieces, racedPiece{now, bytes})
	}
}

// checkBudget checks that a host has begun no race after lost races had used up its zone's budget.
// It runs between windows.
func (w *world) checkBudget(h *host) {
	var size int64
	for _, l := range w.layers.list {
		size += l.layout.Size
	}
	for _, at := range h.checker.races.begun {
		if spent, budget := w.lostInRaces(h, at), swarm.RaceBudget(size, at.Sub(h.client.started)); spent > budget {
			h.violate("began a race at %v, when lost races had cost its zone %d bytes of a budget of %d", time.Duration(at), spent, budget)
		}
	}
}

// lostInRaces returns how many bytes races have read in a host's zone, from the start of the host's
// pull up to the time until. It returns 0 if a race was won by then.
func (w *world) lostInRaces(h *host, until swarm.Time) (bytes int64) {
	for _, i := range w.Topo.Zones[w.Topo.Nodes[h.id].Zone] {
		l := &w.hosts[i].checker.races
		if l.wonAt != 0 && l.wonAt <= until {
			return 0
		}
		for _, p := range l.pieces {
			if p.at >= h.client.started && p.at < until {
				bytes += p.bytes
			}
		}
	}
	return bytes
}
