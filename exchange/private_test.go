package exchange

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/blobid"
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
		"without credentials":                  {Ref: testRepository, Digest: d, Size: -1, From: fetch.Peers | fetch.Seeds},
		"as a blob of another registry":        {Digest: d, Size: -1, From: fetch.Mesh, Ref: evil.Ref},
		"with credentials of another registry": {Digest: d, Size: -1, From: fetch.Mesh, Ref: evil.Ref, Authorization: "Basic other"},
		"by its name":                          want(id, -1),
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
		t.Errorf("by its name: %v", err)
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

// The blob has entered the mesh with credentials. Then a node wants it without any.
func TestPrivateCopyNeedsConfirmation(t *testing.T) {
	for about, row := range map[string]struct {
		public, egress, seedHasIt bool
	}{
		"private":                           {egress: true},
		"private, without egress":           {},
		"public":                            {public: true, egress: true},
		"public, without egress":            {public: true},
		"public, without egress, at a seed": {public: true, seedHasIt: true},
	} {
		t.Run(about, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				data, d := content(3<<20, 25)
				o := newOrigin(data)
				o.auth = "Basic xyz"
				var nodes []*node
				confirm := func(c *Config) {
					c.CheckPublic = func(context.Context, swarm.OriginRef, digest.Digest) error {
						return map[bool]error{false: errDenied}[row.public]
					}
					c.PublicAtPeers = func(context.Context, digest.Digest) bool {
						_, public := nodes[0].Stat(testRepository, d)
						return public
					}
				}
				anonymous := nodeConfig{edit: confirm}
				if row.egress {
					anonymous.origin = o
				}
				nodes = simulatedMesh(t, nodeConfig{origin: o, seed: true, edit: confirm}, nodeConfig{origin: o}, anonymous)
				private := want(d, int64(len(data)))
				private.Authorization = o.auth
				nodes[map[bool]int{false: 1}[row.seedHasIt]].mustPull(private, data)
				_, err := nodes[2].pull(want(d, int64(len(data))))
				if (err == nil) != row.public || o.sent.Load() != int64(len(data)) {
					t.Errorf("the origin has sent %d bytes; error: %v", o.sent.Load(), err)
				}
				for _, n := range []*node{nodes[0], nodes[2]} {
					if info, _ := n.st.Stat(nameOf(d)); !row.public && info.Have > 0 {
						t.Errorf("a node without credentials has %d bytes of the private blob", info.Have)
					}
				}
			})
		})
	}
}

func TestPiecesAreOnlyForPeersThatKnowTheName(t *testing.T) {
	data, d := content(3<<20, 23)
	holder, stranger := startNode(t, nodeConfig{origin: newOrigin(data)}), startNode(t, nodeConfig{})
	mesh(t, holder, stranger)
	holder.mustPull(want(d, -1), data)
	id := blobid.Of(nameOf(d))
	for about, row := range map[string]struct {
		proof  string
		status int
	}{
		"no proof":              {"", http.StatusNotFound},
		"a proof from the id":   {blobid.Proof(id, string(stranger.self)), http.StatusNotFound},
		"another node's proof":  {blobid.Proof(nameOf(d), string(holder.self)), http.StatusNotFound},
		"a proof from the name": {blobid.Proof(nameOf(d), string(stranger.self)), http.StatusOK},
	} {
		resp, err := stranger.port.Get(t.Context(), holder.self, wire.PiecePath(id, 0), http.Header{wire.HeaderProof: {row.proof}})
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != row.status {
			t.Errorf("%s: status %d, want %d", about, resp.StatusCode, row.status)
		}
	}
}

func TestPeersShareBlobWithSHA512Digest(t *testing.T) {
	data, _ := content(3<<20, 24)
	o, d := newOrigin(), digest.SHA512.FromBytes(data)
	o.blobs[d] = data
	seed, host := startNode(t, nodeConfig{origin: o, seed: true}), startNode(t, nodeConfig{})
	mesh(t, seed, host)
	host.mustPull(want(d, int64(len(data))), data)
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
		{"a bare digest", d, "", testRef.Registry},
		{"sha256", id, d, testRef.Registry},
		{"sha512", nameOf(long), long, testRef.Registry},
		{"of another registry", id, "", "evil.example"},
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
