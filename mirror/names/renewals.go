package names

import (
	"context"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/openfiles"
)

const (
	maxRunningRenewals = 1024
	maxRenewals        = 4096 // that are remembered
)

// renewals asks the registry again about earlier answers, in the background. A question runs to its
// end, also if no client waits for it. It is safe for concurrent use.
type renewals struct {
	// silentTTL is how long the result of a renewal is passed on to the next one. If the registry
	// did not respond, clients do not wait for that next renewal.
	silentTTL time.Duration
	life      context.Context // ends with close
	end       context.CancelFunc
	wg        sync.WaitGroup

	mu      sync.Mutex                 // guards running, and is held to start a renewal
	last    *lru.Cache[Hash, *renewal] // the latest one of each question
	running int
}

// renewal is one question in the background.
type renewal struct {
	begun time.Time
	// previous is the error of the renewal before this one, if that has only just ended.
	previous error

	done  chan struct{} // closed when ended and err are set
	ended time.Time
	err   error
}

func newRenewals(silentTTL time.Duration) *renewals {
	rs := &renewals{silentTTL: silentTTL, last: lrucache.New[Hash, *renewal](maxRenewals)}
	rs.life, rs.end = context.WithCancel(context.Background())
	return rs
}

// start calls ask in the background, and returns that renewal. It returns the last renewal with
// this key instead if that is still running, or has met an outage less than OutageTTL ago. It
// returns nil if too many are running.
func (rs *renewals) start(key Hash, ask func(context.Context) error) *renewal {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := &renewal{begun: time.Now(), done: make(chan struct{})}
	if last, ok := rs.last.Get(key); ok {
		switch {
		case !last.isDone(), isSilence(last.err) && time.Since(last.ended) < OutageTTL:
			return last
		case time.Since(last.ended) < rs.silentTTL:
			r.previous = last.err
		}
	}
	if rs.running >= maxRunningRenewals || rs.life.Err() != nil {
		return nil
	}
	rs.running++
	rs.last.Add(key, r)
	rs.wg.Go(func() {
		err := ask(rs.life)
		rs.mu.Lock()
		defer rs.mu.Unlock()
		rs.running--
		r.ended = time.Now()
		r.err = err
		close(r.done)
	})
	return r
}

// close cancels the renewals, and waits until they have ended.
func (rs *renewals) close() {
	rs.mu.Lock()
	rs.end()
	rs.mu.Unlock()
	rs.wg.Wait()
}

func (r *renewal) isDone() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// silent reports whether the registry leaves the question unanswered. It waits for the answer
// until the renewal is as old as patience, so that all clients share one deadline. If the previous
// renewal has failed, silent does not wait, and goes by that failure until the answer is here.
func (r *renewal) silent(ctx context.Context, patience time.Duration) bool {
	if r.previous == nil {
		wait, cancel := context.WithDeadline(ctx, r.begun.Add(patience))
		defer cancel()
		select {
		case <-r.done:
		case <-wait.Done():
		}
	}
	if r.isDone() {
		return isOutage(r.err)
	}
	return ctx.Err() == nil && (r.previous == nil || isOutage(r.previous))
}

// isOutage reports whether a request has failed by the registry's fault, so that records may serve.
func isOutage(err error) bool { return err != nil && oci.IsOutage(err) }

// isSilence reports whether a request has brought no decision of the registry, so that it has to be
// repeated later.
func isSilence(err error) bool { return isOutage(err) || openfiles.Exhausted(err) }
