package exchange

import (
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/lrucache"
)

// The name of a blob does not say who may have it, and a public manifest may list the digest of a
// private layer. So a request without credentials gets a blob only if the origin has given that blob
// to such a request. The node that sees this marks its copy as public, and the mark travels with the
// pieces. The origin is asked only about a blob that has entered the mesh with credentials
// (confirm.go).

// maxWants is how many wants a node remembers.
const maxWants = 1 << 14

// visibility knows which blobs are public. It is safe for concurrent use.
type visibility struct {
	store *store.Store
	pulls *pulls
	// publicWants has the blobs whose latest want, by a client or a peer, was not private.
	publicWants *lru.Cache[blobAt, struct{}]

	mu    sync.Mutex // held to change an entry of wants
	wants *lru.Cache[digest.Digest, blobWant]
}

// blobWant says how clients and peers have wanted a blob from this node.
type blobWant struct {
	origin     swarm.OriginRef // of the latest want; zero if that was for peers only
	originDown bool
	private    bool // some want may have a private copy
}

// blobAt is a blob at one of its origins.
type blobAt struct {
	name   digest.Digest
	origin swarm.OriginRef
}

func newVisibility(st *store.Store, pulls *pulls) *visibility {
	return &visibility{
		store: st, pulls: pulls,
		publicWants: lrucache.New[blobAt, struct{}](maxWants), wants: lrucache.New[digest.Digest, blobWant](maxWants),
	}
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

// noteWant notes that a client or a peer wants a blob.
func (v *visibility) noteWant(name digest.Digest, w blobWant) {
	if w.private {
		v.publicWants.Remove(blobAt{name, w.origin})
	} else {
		v.publicWants.Add(blobAt{name, w.origin}, struct{}{})
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	before, _ := v.wants.Get(name)
	w.private = w.private || before.private
	v.wants.Add(name, w)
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
		v.noteWant(m.Digest, blobWant{origin: m.Origin, private: m.Private})
	}
	if public {
		v.markPublic(name)
	}
}
