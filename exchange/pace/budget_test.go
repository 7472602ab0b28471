package pace

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// drawFrom lets streams of both classes take from a budget for a time, and returns their bytes.
func drawFrom(t *testing.T, b *Budget, d time.Duration) int64 {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	var total atomic.Int64
	var streams sync.WaitGroup
	for i := range 6 {
		streams.Go(func() {
			for n := b.Chunk(); b.Wait(ctx, swarm.Class(i%2), n) == nil; {
				total.Add(int64(n))
			}
		})
	}
	streams.Wait()
	return total.Load()
}

func TestBudgetLetsOnlyCreditThrough(t *testing.T) {
	for name, row := range map[string]struct {
		allow *swarm.Allow // nil: there is no core
		want  int64
	}{
		"credit":             {&swarm.Allow{Bytes: 30e3, After: 100 * time.Millisecond, For: time.Second}, 3e6},
		"credit that lapsed": {&swarm.Allow{Bytes: 30e3, After: 100 * time.Millisecond}, 0},
		"no core":            {nil, 10e6},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := NewBudget(1e6)
				if row.allow != nil {
					b.Attach(func(swarm.CreditUsed) { b.Allow(*row.allow) })
				}
				if got := drawFrom(t, b, 10*time.Second); got < row.want*98/100 || got > row.want*102/100 {
					t.Errorf("%d bytes in ten seconds, want %d", got, row.want)
				}
			})
		})
	}
}

func TestWaitForCreditEndsWithTheLimitOrTheCore(t *testing.T) {
	for name, end := range map[string]func(b *Budget, detach func()){
		"no limit": func(b *Budget, _ func()) { b.SetRate(0) },
		"no core":  func(_ *Budget, detach func()) { detach() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := NewBudget(1e6)
				detach := b.Attach(func(swarm.CreditUsed) {})
				done := make(chan error, 1)
				go func() { done <- b.Wait(t.Context(), swarm.Foreground, 1000) }()
				if synctest.Wait(); len(done) > 0 {
					t.Fatal("bytes pass without credit")
				}
				end(b, detach)
				if err := <-done; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestRegistryInTheZoneHasNoBudget(t *testing.T) {
	b := NewBudget(1e6)
	b.SetInside([]string{"harbor.example"})
	if inside, outside := b.For("harbor.example").Rate(), b.For("docker.io").Rate(); inside != 0 || outside != 1e6 {
		t.Errorf("rates %d inside and %d outside", inside, outside)
	}
}
