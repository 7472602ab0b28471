package tags

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/names"
)

const (
	maxRecalled = 16 // how many trusted nodes recall asks, besides the holders
	// youngerWait is how long recall waits for a newer report after the first usable one.
	youngerWait = time.Second

	announceInterval = 30 * time.Second
)

// Directory says which nodes hold what. The DHT implements it.
type Directory interface {
	Provide(key digest.Digest)
	Withdraw(key digest.Digest)
	// Find calls found with holders, one call at a time, and not after it has returned.
	Find(ctx context.Context, key digest.Digest, found func([]peer.AddrInfo)) error
}

// directoryKey returns the key of a name in the Directory.
func directoryKey(n names.Name) digest.Digest {
	return digest.FromString("meshd tag\x00" + encodeName(n).String())
}

// announce tells the Directory that this node has a record of a name.
func (t *Tags) announce(n names.Name) {
	key := directoryKey(n)
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.announced[key]; !ok {
		t.cfg.Directory.Provide(key)
	}
	t.announced[key] = time.Now()
}

// announceAll tells the Directory all names that this node knows, and withdraws the others.
func (t *Tags) announceAll() {
	begun := time.Now()
	for _, rec := range t.cfg.Resolver.Witnessed() {
		t.announce(rec.Name)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, at := range t.announced {
		if at.Before(begun) {
			t.cfg.Directory.Withdraw(key)
			delete(t.announced, key)
		}
	}
}

// recall asks all of these nodes at once: the trusted nodes, and those seeds and holders of the
// name that this node believes. As soon as one report is enough to serve the client, the other
// nodes have youngerWait to respond.
func (t *Tags) recall(ctx context.Context, q names.Question) (all []names.Report) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	trusted := first(maxRecalled, q.Name, t.cfg.Trusted(ctx))
	hurry := sync.OnceFunc(func() { time.AfterFunc(youngerWait, cancel) })
	if q.Optional {
		hurry()
	}
	var (
		running sync.WaitGroup
		asked   sync.Map
		mu      sync.Mutex // guards all
	)
	ask := func(nodes []peer.ID) {
		for _, id := range nodes {
			if _, twice := asked.LoadOrStore(id, nil); twice {
				continue
			}
			running.Go(func() {
				reports := t.askOne(ctx, id, q)
				if slices.ContainsFunc(names.WithPins(reports...), func(r names.Report) bool { return mayServe(q, r) }) {
					hurry()
				}
				if len(reports) > 0 && reports[0].Confirms(q.Name) {
					t.noteConfirmedBy(q.Name, id)
					if q.Kind == names.Blob {
						cancel() // the question about its manifest has waited for refusals
					}
				}
				mu.Lock()
				defer mu.Unlock()
				all = append(all, reports...)
			})
		}
	}
	ask(trusted)
	search, stop := context.WithTimeout(ctx, askTimeout)
	defer stop()
	askIfBelieved := func(nodes []peer.AddrInfo) {
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(p peer.AddrInfo) bool { return slices.Contains(trusted, p.ID) })
		check, stop := context.WithTimeout(ctx, askTimeout)
		defer stop()
		ask(first(maxRecalled, q.Name, t.cfg.Believed(check, nodes)))
	}
	running.Go(func() { askIfBelieved(t.cfg.Seeds()) })
	if id, ok := t.confirmedBy.Get(q.Ref); ok {
		running.Go(func() { askIfBelieved([]peer.AddrInfo{{ID: id}}) })
	}
	// Each holder is checked by itself, so that a dead one holds up neither the others nor the search.
	askHolders := func(holders []peer.AddrInfo) {
		for _, p := range holders {
			running.Go(func() { askIfBelieved([]peer.AddrInfo{p}) })
		}
	}
	if q.Kind != names.Blob {
		running.Go(func() { _ = t.cfg.Directory.Find(search, directoryKey(q.Name), askHolders) }) // it fails only by its context
	}
	running.Wait()
	return all
}

func (t *Tags) noteConfirmedBy(n names.Name, id peer.ID) {
	if n.Kind != names.Blob && id != t.network.ID() {
		t.confirmedBy.Add(n.Ref, id)
	}
}

// mayServe reports whether a report alone would be enough for a client.
func mayServe(q names.Question, r names.Report) bool {
	return r.Pinned || q.Mode == names.Remembered && r.Target != names.Target{} && time.Since(r.At) < q.MaxAge
}
