package exchange

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// A node serves a private blob only to clients with credentials for the blob's registry. It serves
// a public blob to all clients.
func TestPrivateBlobNeedsCredentials(t *testing.T) {
	data, d := content(3<<20, 21)
	public, pd := content(1<<20, 22)
	o := newOrigin(data)
	o.auth = "Basic xyz"
	a := startNode(t, nodeConfig{origin: o})
	b := startNode(t, nodeConfig{origin: o})
	mesh(t, a, b)
	private := want(d, int64(len(data)))
	private.Authorization = o.auth
	a.mustPull(private, data)
	sent := o.sent.Load()
	b.mustPull(private, data)
	if more := o.sent.Load() - sent; more != 0 {
		t.Errorf("%d bytes from the origin for the second node", more)
	}
	id, err := store.Scoped(testRef.Registry, d)
	if err != nil {
		t.Fatal(err)
	}
	evil := private
	evil.Registry = "evil.example"
	for name, w := range map[string]fetch.Request{
		"without credentials":                  {Digest: d, Size: -1, From: fetch.Peers | fetch.Seeds},
		"as a blob of another registry":        {Digest: d, Size: -1, From: fetch.Mesh, Ref: evil.Ref},
		"with credentials of another registry": {Digest: d, Size: -1, From: fetch.Mesh, Ref: evil.Ref, Authorization: "Basic other"},
		"by its private name":                  want(id, -1),
	} {
		for _, n := range []*node{a, b} {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			if h, err := n.Open(ctx, w); err == nil {
				t.Errorf("%s: opened %d bytes", name, h.Size())
			}
			cancel()
			if _, ok := n.Stat(testRepository, w.Digest); ok {
				t.Errorf("%s: Stat returns its size", name)
			}
		}
	}
	if _, err := a.Open(context.Background(), want(id, -1)); !errors.Is(err, ErrInvalidDigest) {
		t.Errorf("by its private name: %v", err)
	}
	long := private
	long.Digest = digest.SHA512.FromBytes(data)
	if _, err := a.Open(context.Background(), long); !errors.Is(err, store.ErrUnsupported) {
		t.Errorf("sha512: %v", err)
	}

	o.mu.Lock()
	o.blobs[pd], o.auth = public, ""
	o.mu.Unlock()
	a.mustPull(want(pd, -1), public)
	testkit.Eventually(t, "public copy stored", func() bool { _, ok := a.Stat(testRepository, pd); return ok })
	requests := o.requests.Load()
	known := want(pd, -1)
	known.Authorization = "Basic xyz"
	a.mustPull(known, public)
	if n := o.requests.Load() - requests; n != 0 {
		t.Errorf("%d requests for a public blob that is here", n)
	}
}

func TestContentAt(t *testing.T) {
	_, d := content(10, 1)
	id, err := store.Scoped(testRef.Registry, d)
	if err != nil {
		t.Fatal(err)
	}
	long := digest.SHA512.FromString("x")
	for _, c := range []struct {
		name    string
		d, want digest.Digest
		origin  string
	}{
		{"public", d, d, testRef.Registry},
		{"public sha512", long, long, testRef.Registry},
		{"private", id, d, testRef.Registry},
		{"private of another registry", id, "", "evil.example"},
	} {
		got, err := contentAt(c.d, swarm.OriginRef{Registry: c.origin, Repository: "a"})
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: %s, %v", c.name, got, err)
		}
	}
}

func TestExpiredCredentialsOfAPreheatFailNoClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(3<<20, 102)
		o := newOrigin(data)
		o.auth, o.slow, o.cut = "Basic valid", 10*time.Millisecond, 2<<20 // the pull needs a second request
		n := simulatedMesh(t, nodeConfig{origin: o})[0]
		client, preheat := want(d, int64(len(data))), want(d, int64(len(data)))
		client.Authorization, preheat.Authorization = o.auth, "Basic expired"
		var pull sync.WaitGroup
		defer pull.Wait()
		pull.Go(func() { n.mustPull(client, data) })
		time.Sleep(100 * time.Millisecond)
		_ = n.Fetch(t.Context(), preheat, nil)
	})
}
