package exchange

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// oneLogin is a SeedLogins in which one seed has credentials for all registries.
type oneLogin struct{ seed atomic.Value }

const seedLogin = "Basic seed"

func (l *oneLogin) Any(string) bool                                       { return true }
func (l *oneLogin) Has(id peer.ID, _ string) bool                         { return id == l.seed.Load() }
func (l *oneLogin) Authorization(context.Context, string) (string, error) { return seedLogin, nil }

func TestSeedUsesItsLoginForPrivateRequestsOnly(t *testing.T) {
	data, d := content(3<<20, 31)
	o, logins := newOrigin(data), new(oneLogin)
	o.auth = seedLogin
	use := func(c *Config) { c.SeedLogins = logins }
	seed := startNode(t, nodeConfig{origin: o, seed: true, edit: use})
	logins.seed.Store(seed.host.ID())
	without := startNode(t, nodeConfig{origin: o, seed: true})
	host := startNode(t, nodeConfig{origin: o, edit: use})
	mesh(t, seed, without, host)

	private := want(d, int64(len(data)))
	private.Authorization = "Basic client"
	host.mustPull(private, data)
	if _, err := without.st.Stat(storeName(private)); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("the seed without a login has begun to fetch the blob: %v", err)
	}
	if err := host.Fetch(t.Context(), want(d, int64(len(data))), nil); err == nil {
		t.Error("a request without credentials has got the blob")
	}
}

// lateOrigin responds after a second.
type lateOrigin struct{ *fakeOrigin }

func (o lateOrigin) Blob(ctx context.Context, q OriginRequest) (OriginBody, error) {
	time.Sleep(time.Second)
	return o.fakeOrigin.Blob(ctx, q)
}

// A client of the seed comes while the seed reads for a host, with a login that has expired.
func TestSeedsExpiredLoginFailsNoClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(3<<20, 34)
		o, logins := lateOrigin{newOrigin(data)}, new(oneLogin)
		private := want(d, int64(len(data)))
		o.auth, private.Authorization = "Basic client", "Basic client"
		use := func(c *Config) { c.SeedLogins = logins }
		nodes := simulatedMesh(t, nodeConfig{origin: o, seed: true, edit: use}, nodeConfig{origin: o, edit: use})
		logins.seed.Store(nodes[0].host.ID())
		var host sync.WaitGroup
		defer host.Wait()
		host.Go(func() { nodes[1].mustPull(private, data) })
		time.Sleep(500 * time.Millisecond)
		nodes[0].mustPull(private, data)
	})
}

func TestSeedCopiesWhatAHostHasUsed(t *testing.T) {
	for name, row := range map[string]struct {
		login    string
		capacity int64
		want     error
	}{
		"public":                      {},
		"private":                     {login: "Basic client"},
		"more than half of the cache": {capacity: 5 << 20, want: store.ErrNoSpace},
	} {
		t.Run(name, func(t *testing.T) {
			data, d := content(3<<20, 32)
			o, used := newOrigin(data), make(chan Used, 1)
			o.auth = row.login
			host := startNode(t, nodeConfig{origin: o, edit: func(c *Config) { c.Used = func(u Used) { used <- u } }})
			seed := startNode(t, nodeConfig{seed: true, capacity: row.capacity})
			w := want(d, int64(len(data)))
			w.Authorization = row.login
			host.mustPull(w, data)
			mesh(t, host, seed)

			defer seed.st.ExpectCopy(storeName(w))()
			if err := seed.Copy(t.Context(), host.host.ID(), <-used); !errors.Is(err, row.want) {
				t.Fatalf("got %v, want %v", err, row.want)
			}
			if info, _ := seed.st.Stat(storeName(w)); info.Complete != (row.want == nil) {
				t.Errorf("the seed has %+v", info)
			}
			if _, public := seed.Stat(testRepository, d); public && row.login != "" {
				t.Error("the private blob has become public")
			}
		})
	}
}

func TestLazyReadIsNoUse(t *testing.T) {
	data, d := content(32<<20, 33)
	n := startNode(t, nodeConfig{origin: newOrigin(data), edit: func(c *Config) {
		c.Used = func(u Used) { t.Errorf("reported %+v", u) }
	}})
	w := want(d, int64(len(data)))
	w = withRange(w, 0, 100)
	h, err := n.Open(t.Context(), w)
	if err != nil {
		t.Fatal(err)
	}
	_ = h.Close()
}

func TestTunnelCarriesOnlyWhatPeersDoNotBring(t *testing.T) {
	data, d := content(1<<20, 34)
	n := startNode(t, nodeConfig{origin: newOrigin(data), edit: func(c *Config) { c.Tunnelled = func(string) bool { return true } }})
	n.mustPull(want(d, int64(len(data))), data)
	second := swarm.FetchOrigin{Digest: d, Origin: testRef, Why: swarm.PeersLate}
	f := originFetch{originReads: n.originReads, FetchOrigin: second, pull: newPull(d, nil)}
	err := f.readOrigin(t.Context(), "")
	if !errors.Is(err, errTunnelled) {
		t.Errorf("a second copy: %v", err)
	}
}
