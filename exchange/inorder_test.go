package exchange

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// runPace says how long the origin and this host need for a piece.
type runPace struct{ origin, host time.Duration }

// readRun reads pieces as copyPieces does, and returns how long it has waited for its turn.
func readRun(ctx context.Context, rs *originRuns, first, end swarm.PieceIndex, p runPace) time.Duration {
	run, done := rs.begin(end)
	defer done()
	began := time.Now()
	rs.awaitTurn(ctx, run, first)
	waited := time.Since(began)
	read := make(chan arrivedPiece, 1)
	go func() {
		defer close(read)
		for range end - first {
			time.Sleep(p.origin)
			run.sendToHasher(ctx, arrivedPiece{}, read)
		}
	}()
	for range read {
		time.Sleep(p.host)
	}
	return waited
}

func TestRunWaitsForItsTurnOnlyIfHostIsTheLimit(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		pace  runPace // of the run of pieces 0 to 63, which began 30 ms earlier
		first swarm.PieceIndex
		want  time.Duration
	}{
		"the host is the limit":    {runPace{0, 2 * ms}, 64, 98 * ms},
		"the origin is the limit":  {runPace{3 * ms, 2 * ms}, 64, 0},
		"the origin sends nothing": {runPace{time.Hour, 2 * ms}, 64, 0},
		"there is a gap":           {runPace{0, 2 * ms}, 65, 0},
		"the disk hangs":           {runPace{ms, time.Hour}, 64, maxTurnWait},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var rs originRuns
				ended := make(chan time.Duration)
				go func() { ended <- readRun(t.Context(), &rs, 0, 64, c.pace) }()
				time.Sleep(30 * ms)
				if got := readRun(t.Context(), &rs, c.first, 128, runPace{}); got != c.want {
					t.Errorf("waited %v, want %v", got, c.want)
				}
				<-ended
			})
		})
	}
}

// Runs that wait for each other all begin soon once the origin has become the limit.
func TestWaitingRunsBeginWhenOriginStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rs originRuns
		front, done := rs.begin(1)
		defer done()
		front.noteBacklog()
		waits := make(chan time.Duration)
		for i := range swarm.PieceIndex(4) {
			go func() { waits <- readRun(t.Context(), &rs, i+1, i+2, runPace{origin: time.Hour}) }()
			synctest.Wait()
		}
		for range 4 {
			if got := <-waits; got < backlogTime || got > 2*backlogTime {
				t.Errorf("waited %v", got)
			}
		}
	})
}
