package tags

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/mirror/names"
)

const (
	pollInterval = 5 * time.Second  // between two looks at the seeds
	repeatPause  = 10 * time.Second // before the same news is told again
	maxNews      = 1 << 14          // names that wait, in the inbox and for each node and registry
	maxOutboxes  = 1024

	retellAtOnce = 64                    // hosts that may tell a new witness their names at the same time
	retellPause  = 25 * time.Millisecond // between two further hosts, on average
)

// news tells the witnesses of each name what this node has heard from the registry. It repeats
// that until they have accepted it. A node that becomes a witness is told all names that it is a
// witness for.
type news struct {
	tags  *Tags
	woken chan struct{}
	told  *lru.Cache[topic, telling]
	// dropped has a name of each registry whose news a witness has dropped.
	dropped *lru.Cache[address, names.Name]

	mu       sync.Mutex          // guards inbox, outboxes, and the pending news of each outbox
	inbox    map[topic]time.Time // when each name is to be handed to its witnesses
	outboxes map[address]*outbox // each has a goroutine, which removes it when it is empty
	senders  sync.WaitGroup
}

// topic is what news is about: a name, or what the registry has said about it to one login.
type topic struct {
	names.Name
	login names.Hash // see names.Question
}

// telling is the last news about a topic.
type telling struct {
	summary summary
	at      time.Time
}

// summary has the parts of a report whose change has to be told at once.
type summary struct {
	version      names.Hash
	public, lost bool
}

// witnesses has the nodes from which the witnesses of each name are chosen.
type witnesses struct {
	trusted, seeds []peer.ID
	allSeeds       []peer.ID // also those that are not believed
	at             time.Time
}

// of returns the witnesses of a name, without those that were its witnesses in before. A seed that
// has been away counts as new.
func (w witnesses) of(n names.Name, before witnesses) []peer.ID {
	added := func(now, before []peer.ID) []peer.ID {
		old := first(askedNodes, n, before)
		return slices.DeleteFunc(first(askedNodes, n, now), func(id peer.ID) bool { return slices.Contains(old, id) })
	}
	return slices.Compact(slices.Sorted(slices.Values(append(added(w.trusted, before.trusted), added(w.seeds, before.seeds)...))))
}

func newNews(t *Tags) *news {
	return &news{
		tags: t, woken: make(chan struct{}, 1), told: lrucache.New[topic, telling](maxNews / 4),
		inbox: make(map[topic]time.Time), outboxes: make(map[address]*outbox),
		dropped: lrucache.New[address, names.Name](maxDropped),
	}
}

// Tell implements names.Witnesses.
func (t *Tags) Tell(n names.Name) {
	rep := t.cfg.Resolver.Report(n)
	if !rep.At.IsZero() {
		t.announce(n)
	}
	t.news.add(topic{Name: n}, summary{rep.Version, !rep.PublicAt.IsZero(), rep.LostAt.After(rep.At)})
}

// add schedules news about a topic: at once, or after repeatPause if its summary has not changed.
func (s *news) add(n topic, g summary) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := telling{g, time.Now()}
	last, _ := s.told.Get(n)
	if _, waits := s.inbox[n]; waits && last.summary == now.summary || !waits && len(s.inbox) >= maxNews {
		return
	}
	if next := last.at.Add(repeatPause); last.summary == now.summary && next.After(now.at) {
		now.at = next
	}
	s.told.Add(n, now)
	s.inbox[n] = now.at
	wake(s.woken)
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// run hands the news to the outboxes of its witnesses, until ctx is done.
func (s *news) run(ctx context.Context) {
	defer s.senders.Wait()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	var w witnesses
	for ctx.Err() == nil {
		before := w
		if w = s.lookForWitnesses(ctx, before); !slices.Equal(w.trusted, before.trusted) || !slices.Equal(w.seeds, before.seeds) {
			s.reconcile(ctx, w, before)
		}
		s.mu.Lock()
		for n, due := range s.inbox {
			if len(w.trusted)+len(w.seeds) == 0 {
				break
			}
			if time.Until(due) <= 0 {
				delete(s.inbox, n)
				s.post(ctx, pendingNews{about: n, at: due}, w.of(n.Name, witnesses{}))
			}
		}
		s.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-s.woken:
		case <-poll.C:
		}
	}
}

// lookForWitnesses returns who is trusted now. That may take a look-up in the DNS, so it is done only
// if the seeds have changed, if there is news, and from time to time.
func (s *news) lookForWitnesses(ctx context.Context, last witnesses) witnesses {
	cfg, w := s.tags.cfg, witnesses{at: time.Now()}
	seeds := cfg.Seeds()
	for _, p := range seeds {
		w.allSeeds = append(w.allSeeds, p.ID)
	}
	slices.Sort(w.allSeeds)
	s.mu.Lock()
	idle := len(s.inbox) == 0
	s.mu.Unlock()
	if age := time.Since(last.at); slices.Equal(w.allSeeds, last.allSeeds) && (age < pollInterval || idle && age < names.NewsInterval) {
		return last
	}
	w.trusted, w.seeds = slices.Sorted(slices.Values(cfg.Trusted(ctx))), slices.Sorted(slices.Values(cfg.Believed(ctx, seeds)))
	return w
}

// reconcile tells new witnesses what they have missed. News that has not arrived is posted anew.
func (s *news) reconcile(ctx context.Context, w, before witnesses) {
	s.mu.Lock()
	for _, o := range s.outboxes {
		for n, l := range o.pending {
			due := time.Now()
			if l.failures == 0 && l.due.After(due) {
				due = l.due // it waits for retellDelay
			}
			if other, ok := s.inbox[n]; !ok || due.Before(other) {
				s.inbox[n] = due
			}
		}
		clear(o.pending)
	}
	s.mu.Unlock()
	due := time.Now().Add(s.retellDelay())
	s.retellGrants(ctx, w, before, due)
	s.forgetDropped(w)
	for _, rec := range s.tags.cfg.Resolver.Witnessed() {
		s.postAgain(ctx, rec, due, w.of(s.tags.cfg.Resolver.BranchOf(rec.Name), before)...)
	}
}

// postAgain posts a record to some witnesses, although its news is old.
func (s *news) postAgain(ctx context.Context, rec names.Record, due time.Time, to ...peer.ID) {
	about := topic{Name: s.tags.cfg.Resolver.BranchOf(rec.Name)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.post(ctx, pendingNews{about: about, at: rec.At, due: due}, to)
}

// retellDelay returns how long this node waits before it tells a new witness its old names. All hosts
// notice a new witness at the same time, so those of a large mesh spread out.
func (s *news) retellDelay() time.Duration {
	if members := s.tags.cfg.Members; members != nil {
		if waiting := members() - retellAtOnce; waiting > 0 {
			return rand.N(time.Duration(waiting) * retellPause)
		}
	}
	return 0
}
