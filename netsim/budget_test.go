package netsim

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

func TestRaceBeyondTheBudgetIsAViolation(t *testing.T) {
	for name, row := range map[string]struct {
		lost        int64
		won, broken bool
	}{
		"within the budget":  {lost: swarm.MinPieceSize},
		"beyond it":          {lost: 8 * swarm.MinPieceSize, broken: true},
		"after a race's win": {lost: 8 * swarm.MinPieceSize, won: true},
	} {
		h, _ := newCheckedHost(t)
		h.client.started = h.now.Add(-2 * time.Second)
		step, before := swarm.FetchOrigin{Fetch: 1, Why: swarm.TimesOrigin}, h.now.Add(-time.Second)
		neighbour := &h.w.hosts[1].checker.races
		neighbour.noteFetch(before, step)
		neighbour.notePiece(before, 1, row.lost)
		if row.won {
			neighbour.noteMessage(before, swarm.Race{News: swarm.RaceWon})
		}
		h.checker.races.noteFetch(h.now, step)
		if h.w.checkBudget(h); (h.checker.violation != nil) != row.broken {
			t.Errorf("%s: violation: %v", name, h.checker.violation)
		}
	}
}
