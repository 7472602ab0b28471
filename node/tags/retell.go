package tags

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/names"
)

// A witness drops news about a registry that it may not ask. If its operator allows the registry
// later, the witness asks those hosts to tell their names again. So images that were pulled before
// work in an outage too.

const (
	allowedInterval = 2 * time.Second // between two looks at whether a registry is allowed now

	maxAwayRegistries = 256
	maxAwayHosts      = 8192 // for each registry
)

// turnedAway remembers the hosts whose news this node could not check. It is safe for concurrent use.
type turnedAway struct {
	noted chan struct{} // gets a value after each note

	mu    sync.Mutex                               // guards the maps in hosts
	hosts *lru.Cache[string, map[peer.ID]struct{}] // by registry
}

func newTurnedAway() *turnedAway {
	return &turnedAway{noted: make(chan struct{}, 1), hosts: lrucache.New[string, map[peer.ID]struct{}](maxAwayRegistries)}
}

func (a *turnedAway) note(registry string, host peer.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	hosts, ok := a.hosts.Get(registry)
	if !ok {
		hosts = make(map[peer.ID]struct{})
		a.hosts.Add(registry, hosts)
	}
	if len(hosts) < maxAwayHosts {
		hosts[host] = struct{}{}
	}
	wake(a.noted)
}

// take returns the hosts of a registry, and forgets them.
func (a *turnedAway) take(registry string) []peer.ID {
	a.mu.Lock()
	defer a.mu.Unlock()
	hosts, _ := a.hosts.Peek(registry)
	a.hosts.Remove(registry)
	return slices.Collect(maps.Keys(hosts))
}

// awaitAllowed asks for the news that this node has dropped, as soon as it may check that news. It
// returns when ctx is done.
func (t *Tags) awaitAllowed(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.turnedAway.noted:
		}
		for t.turnedAway.hosts.Len() > 0 && sleep.For(ctx, allowedInterval) {
			for _, registry := range t.turnedAway.hosts.Keys() {
				if t.mayCheck(registry) {
					t.askToRetell(ctx, registry, t.turnedAway.take(registry))
				}
			}
		}
	}
}

// askToRetell asks each host once. A host that is down tells all its names when it starts.
func (t *Tags) askToRetell(ctx context.Context, registry string, hosts []peer.ID) {
	var all errgroup.Group
	all.SetLimit(retellAtOnce)
	for _, id := range hosts {
		all.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, askTimeout)
			defer cancel()
			_, err := t.send(ctx, id, question{Retell: registry})
			return err
		})
	}
	_ = all.Wait() // send logs the errors
}

// retell has the names of a registry told again, if a trusted node asks for that.
func (t *Tags) retell(ctx context.Context, from peer.ID, registry string) {
	if !slices.Contains(t.cfg.Trusted(ctx), from) && !t.believes(ctx, from) {
		return
	}
	var all []names.Name
	for _, rec := range t.cfg.Resolver.Witnessed() {
		if rec.Name.Registry == registry && !rec.At.IsZero() {
			all = append(all, rec.Name)
		}
	}
	t.news.addAgain(all)
}

// addAgain has names told although their news is old.
func (s *news) addAgain(all []names.Name) {
	due := time.Now().Add(s.retellDelay())
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range all {
		if _, waits := s.inbox[topic{Name: n}]; !waits && len(s.inbox) < maxNews {
			s.inbox[topic{Name: n}] = due
		}
	}
	wake(s.woken)
}
