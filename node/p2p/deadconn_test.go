package p2p

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

func TestConnectionIsDeadOnlyIfNothingIsAcknowledged(t *testing.T) {
	const never = time.Duration(0)
	for _, row := range []struct {
		name     string
		state    tcpstate.State
		heard    bool
		deadFrom time.Duration
	}{
		{"all is acknowledged", tcpstate.State{Silence: time.Hour}, false, never},
		{"acknowledgements keep coming", tcpstate.State{Waiting: true, Silence: 50 * time.Millisecond}, false, never},
		{"silence", tcpstate.State{Waiting: true, Silence: time.Hour}, false, ackTimeout},
		{"silence from far away", tcpstate.State{Waiting: true, Silence: time.Hour, RTT: time.Second}, false, ackTimeout + ackRTTs*time.Second},
		{"silence while pieces come", tcpstate.State{Waiting: true, Silence: time.Hour}, true, 2 * shakyTimeout},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var closed atomic.Bool
				var deadFrom atomic.Int64
				w := &ackWatch{
					timeout: ackTimeout,
					state:   func() (tcpstate.State, bool) { return row.state, !closed.Load() },
					heard:   func(time.Duration) bool { return row.heard },
					dead:    func(after time.Duration) { deadFrom.Store(int64(after)) },
				}
				w.wrote()
				time.Sleep(time.Minute)
				closed.Store(true)
				time.Sleep(time.Minute)
				if got := time.Duration(deadFrom.Load()); got != row.deadFrom {
					t.Errorf("dead after %v, want %v", got, row.deadFrom)
				}
			})
		})
	}
}

func TestHostThatWasWronglyTakenForDeadGetsMoreTime(t *testing.T) {
	d, now := newDeadConns(nil), time.Now()
	shaky, rebooted := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	d.verdicts.Add(shaky, verdict{at: now})
	d.verdicts.Add(rebooted, verdict{at: now})
	for _, step := range []struct {
		ip          netip.Addr
		after, want time.Duration
	}{
		{shaky, time.Second, shakyTimeout}, {shaky, time.Minute, shakyTimeout}, {shaky, 2 * shakyFor, ackTimeout}, {rebooted, time.Minute, ackTimeout},
	} {
		if got := d.timeoutFor(step.ip, now.Add(step.after)); got != step.want {
			t.Errorf("%s after %v: %v, want %v", step.ip, step.after, got, step.want)
		}
	}
}
