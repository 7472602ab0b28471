package p2p

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

// linkBreak is a break of the link between two hosts that have two connections with each other.
type linkBreak struct {
	rtt time.Duration
	// heard[h][c] is when host h first hears connection c again, and noticed[h][c] when it finds
	// that connection silent. Both count from the beginning of the break.
	heard, noticed [2][2]time.Duration
}

const (
	// neverHeard is the time of a connection that does not come back.
	neverHeard = time.Hour
	breakEnd   = 3 * time.Second
)

// drawBreak returns a break from which the first connection comes back. The second one comes back
// at about the same time, much later, or not at all. Either host may send the packet that revives a
// connection, and gets its acknowledgement a round trip later.
func drawBreak(r *rand.Rand) linkBreak {
	upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
	b := linkBreak{rtt: upTo([]time.Duration{time.Millisecond, 30 * time.Millisecond, 400 * time.Millisecond}[r.IntN(3)])}
	delays := [2]time.Duration{upTo(b.rtt + silentPoll), upTo(b.rtt + silentPoll)}
	delays[1] += []time.Duration{0, 0, time.Second, neverHeard}[r.IntN(4)]
	for c, delay := range delays {
		sender := r.IntN(2)
		b.heard[1-sender][c] = breakEnd + delay + b.rtt/2
		b.heard[sender][c] = breakEnd + delay + b.rtt + upTo(delayedAck)
		for h := range 2 {
			b.noticed[h][c] = tcpstate.SilentAfter + upTo(breakEnd/2)
		}
	}
	return b
}

// play returns which connections each host closes.
func (b linkBreak) play(ctx context.Context) (closed [2][2]bool) {
	ctx, cancel := context.WithTimeout(ctx, longestBreak)
	defer cancel()
	began := time.Now()
	state := func(h, c int) tcpstate.State {
		silence := time.Since(began)
		if silence >= b.heard[h][c] {
			silence -= b.heard[h][c]
		}
		return tcpstate.State{Silence: silence, RTT: b.rtt}
	}
	var hosts sync.WaitGroup
	for h := range 2 {
		for c := range 2 {
			hosts.Go(func() {
				time.Sleep(b.noticed[h][c])
				closed[h][c] = awaitReplacement(ctx, began, func() (tcpstate.State, []tcpstate.State) {
					return state(h, c), []tcpstate.State{state(h, 1-c)}
				})
			})
		}
	}
	hosts.Wait()
	return closed
}

func TestHostsKeepAConnectionAfterABreak(t *testing.T) {
	for seed := range uint64(500) {
		synctest.Test(t, func(t *testing.T) {
			b := drawBreak(rand.New(rand.NewPCG(seed, 0)))
			closed := b.play(t.Context())
			isOpen := func(c int) bool { return !closed[0][c] && !closed[1][c] }
			if !isOpen(0) && !isOpen(1) {
				t.Errorf("seed %d: both connections were closed: %v in %+v", seed, closed, b)
			}
			for h := range 2 {
				if b.heard[h][1] >= neverHeard && !closed[h][1] {
					t.Errorf("seed %d: host %d has kept a dead connection in %+v", seed, h, b)
				}
			}
		})
	}
}
