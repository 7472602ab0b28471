package tags

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/names"
)

const (
	maxTelling = 16              // names that an outbox tells at the same time
	firstRetry = 2 * time.Second // doubles each time, up to names.NewsInterval
)

// address identifies an outbox. There is one for each pair of a witness and a registry, so that
// neither a node nor a registry that hangs holds up other news.
type address struct {
	to       peer.ID
	registry string
}

// outbox has the news that a witness has not accepted yet.
type outbox struct {
	address
	pending map[topic]*pendingNews
	woken   chan struct{}
}

// pendingNews is news about one topic that has not reached its witness yet.
type pendingNews struct {
	about    topic
	at       time.Time // of the news
	due      time.Time // of the next try
	failures int
}

// post puts news into the outboxes of some nodes. The caller holds s.mu.
func (s *news) post(ctx context.Context, l pendingNews, to []peer.ID) {
	n := l.about
	for _, id := range to {
		o := s.outboxes[address{id, n.Registry}]
		if o == nil && len(s.outboxes) < maxOutboxes {
			o = &outbox{address{id, n.Registry}, make(map[topic]*pendingNews), make(chan struct{}, 1)}
			s.outboxes[o.address] = o
			s.senders.Go(func() { s.sendAll(ctx, o) })
		}
		if o != nil && len(o.pending) < maxNews {
			o.pending[n] = new(l)
			wake(o.woken)
		}
	}
}

// sendAll sends the pending news of an outbox, the newest first, until the outbox is empty. If a
// whole round fails, all pending news waits before the next try, unless more news arrives.
func (s *news) sendAll(ctx context.Context, o *outbox) {
	for failedRounds := 0; ctx.Err() == nil; {
		round, wait, ok := s.nextRound(o)
		switch {
		case !ok:
			return
		case len(round) == 0:
		case s.send(ctx, o, round):
			failedRounds, wait = 0, 0
		default:
			failedRounds++
			wait = retryPause(failedRounds)
		}
		select {
		case <-ctx.Done():
		case <-o.woken:
		case <-time.After(wait):
		}
	}
}

func retryPause(failures int) time.Duration {
	return min(firstRetry<<min(failures-1, 10), names.NewsInterval)
}

// nextRound returns the news to send now, or how long to wait until some is due. If the outbox is
// empty, it is removed and ok is false.
func (s *news) nextRound(o *outbox) (round []*pendingNews, wait time.Duration, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(o.pending) == 0 {
		delete(s.outboxes, o.address)
		return nil, 0, false
	}
	wait = names.NewsInterval
	for _, l := range o.pending {
		if left := time.Until(l.due); left > 0 {
			wait = min(wait, left)
		} else {
			round = append(round, l)
		}
	}
	slices.SortFunc(round, func(a, b *pendingNews) int { return cmp.Or(cmp.Compare(a.failures, b.failures), b.at.Compare(a.at)) })
	return round[:min(len(round), maxTelling)], wait, true
}

// send sends all news of a round at the same time, and reports whether any has arrived.
func (s *news) send(ctx context.Context, o *outbox, round []*pendingNews) (arrived bool) {
	var all sync.WaitGroup
	for _, l := range round {
		all.Go(func() {
			err := s.tags.tellPeer(ctx, o.to, l.about)
			s.mu.Lock()
			defer s.mu.Unlock()
			if err != nil {
				l.failures++
				l.due = time.Now().Add(retryPause(l.failures))
			} else if arrived = true; o.pending[l.about] == l { // else there is newer news
				delete(o.pending, l.about)
			}
		})
	}
	all.Wait()
	return arrived
}
