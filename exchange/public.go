package exchange

import (
	"context"
	"fmt"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/lrucache"
)

// The name of a blob does not say who may have it, and a public manifest may list the digest of a
// private layer. So a request without credentials gets a blob only if the origin has given that blob
// to such a request. The node that sees this marks its copy as public, and the mark travels with the
// pieces. The origin is asked only about a blob that has entered the mesh with credentials.

// maxPublicWants is how many wants without credentials a node remembers.
const maxPublicWants = 1 << 14

// visibility knows which blobs are public. It is safe for concurrent use.
type visibility struct {
	store *store.Store
	pulls *pulls
	// publicWants has the blobs whose latest want, by a client or a peer, was not private.
	publicWants *lru.Cache[blobAt, struct{}]
}

// blobAt is a blob at one of its origins.
type blobAt struct {
	name   digest.Digest
	origin swarm.OriginRef
}

func newVisibility(st *store.Store, pulls *pulls) *visibility {
	return &visibility{store: st, pulls: pulls, publicWants: lrucache.New[blobAt, struct{}](maxPublicWants)}
}

// markPublic notes that the origin has given a blob to a request without credentials.
func (v *visibility) markPublic(name digest.Digest) {
	if p := v.pulls.get(name); p != nil {
		p.public.Store(true) // the store may have nothing of the blob yet
	}
	v.store.MarkPublic(name)
}

func (v *visibility) isPublic(name digest.Digest) bool {
	if p := v.pulls.get(name); p != nil && p.public.Load() {
		return true
	}
	info, _ := v.store.Stat(name)
	return info.Public
}

// noteWant notes whether a client or a peer wants a blob from an origin that needs credentials.
func (v *visibility) noteWant(b blobAt, private bool) {
	if private {
		v.publicWants.Remove(b)
	} else {
		v.publicWants.Add(b, struct{}{})
	}
}

// needsCredentials reports whether a seed has to read a blob with credentials of its own.
func (v *visibility) needsCredentials(b blobAt) bool { return !v.publicWants.Contains(b) }

// withFlag sets Public or Private in a message to a peer.
func (v *visibility) withFlag(msg swarm.Message) swarm.Message {
	switch m := msg.(type) {
	case swarm.Hello:
		m.Public = v.isPublic(m.Digest)
		return m
	case swarm.Have:
		m.Public = v.isPublic(m.Digest)
		return m
	case swarm.Arriving:
		m.Public = v.isPublic(m.Digest)
		return m
	case swarm.AskSeed:
		m.Private = v.needsCredentials(blobAt{m.Digest, m.Origin})
		return m
	}
	return msg
}

// noteFlag remembers what a peer's message says in Public or Private.
func (v *visibility) noteFlag(msg swarm.Message) {
	var name digest.Digest
	var public bool
	switch m := msg.(type) {
	case swarm.Hello:
		name, public = m.Digest, m.Public
	case swarm.Have:
		name, public = m.Digest, m.Public
	case swarm.Arriving:
		name, public = m.Digest, m.Public
	case swarm.AskSeed:
		v.noteWant(blobAt{m.Digest, m.Origin}, m.Private)
	}
	if public {
		v.markPublic(name)
	}
}

// checkPublic returns an error if a request may have only a public blob, and nobody knows that the
// blob of a handle is one.
func (x *Exchange) checkPublic(ctx context.Context, q fetch.Request, h *Handle) error {
	name := h.want.Digest
	pulledPublic := h.pull != nil && h.pull.public.Load()
	if name == "" || q.IsPrivate() || pulledPublic || x.visibility.isPublic(name) {
		return nil
	}
	if err := x.confirmPublic(ctx, q, name); err != nil {
		return fmt.Errorf("open %s: %w", q.Digest, err)
	}
	x.visibility.markPublic(name)
	return nil
}

// confirmPublic asks the origin whether it gives a blob to a request without credentials. If the origin
// cannot tell, a peer may have seen that.
func (x *Exchange) confirmPublic(ctx context.Context, q fetch.Request, name digest.Digest) error {
	err := ErrNotPublic
	hasOrigin := q.From.Has(fetch.Origin) && !q.OriginDown && x.cfg.CheckPublic != nil
	if hasOrigin && q.Kind != fetch.Manifest {
		err = x.cfg.CheckPublic(ctx, wire.OriginOf(q.Ref), q.Digest)
		if err == nil {
			return nil
		}
		if kind, _ := x.originReads.classify(err); dependsOnCredentials(kind) {
			return err
		}
	}
	if x.cfg.PublicAtPeers(ctx, name) {
		return nil
	}
	return err
}
