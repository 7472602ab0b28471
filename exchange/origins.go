package exchange

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// origins has the places from which a pull can read its blob, and how reading them went.
type origins struct {
	firstFailure chan struct{} // closed when failures gets its first entry

	mu          sync.Mutex
	named       swarm.OriginRef              // by the last client, or by the core
	credentials map[swarm.OriginRef][]string // of local clients, the latest first; "" for anonymous ones
	kind        fetch.Kind                   // as the last client has said
	mixed       bool                         // clients have named different credentials for one origin
	failures    map[swarm.OriginRef]int
	sources     []swarm.OriginRef // that have sent pieces, in the order in which they began to
	err         error             // of the last origin fetch that failed
	refused     *RefusedError     // by a seed
}

// add notes where a local client says that the blob is, and the client's credentials.
func (o *origins) add(ref swarm.OriginRef, kind fetch.Kind, authorization string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.named = ref
	o.kind = kind
	if o.credentials == nil {
		o.credentials = make(map[swarm.OriginRef][]string)
	}
	others := o.otherCredentials(ref, authorization)
	o.mixed = o.mixed || len(others) > 0
	o.credentials[ref] = slices.Insert(others[:min(len(others), maxCredentials-1)], 0, authorization)
}

func (o *origins) contentKind() fetch.Kind {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.kind
}

// maxCredentials is how many credentials a pull keeps for one origin.
const maxCredentials = 4

// otherCredentials returns a copy of the credentials for an origin, except one. The caller holds o.mu.
func (o *origins) otherCredentials(ref swarm.OriginRef, except string) []string {
	return slices.DeleteFunc(slices.Clone(o.credentials[ref]), func(c string) bool { return c == except })
}

// dependsOnCredentials reports whether other credentials may help. Some registries hide a refusal in a 404.
func dependsOnCredentials(kind swarm.OriginErrorKind) bool {
	return kind == swarm.OriginUnauthorized || kind == swarm.OriginNotFound
}

// replaceRefused switches to the credentials of another local client after a refusal. It returns
// false if there are none. This keeps the expired password of a preheat from failing a client's
// pull.
func (o *origins) replaceRefused(ref swarm.OriginRef, refused string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	others := o.otherCredentials(ref, refused)
	if len(others) > 0 {
		o.credentials[ref] = others
	}
	return len(others) > 0
}

// areMixed reports whether the error of the pull may be about the credentials of another client.
func (o *origins) areMixed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mixed
}

// use returns the credentials to read an origin with. local is false if no local client has named
// it.
func (o *origins) use(ref swarm.OriginRef) (authorization string, local bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.named.Zero() {
		o.named = ref
	}
	if all := o.credentials[ref]; len(all) > 0 {
		return all[0], true
	}
	return "", false
}

// isLocal reports whether a local client has named an origin.
func (o *origins) isLocal(ref swarm.OriginRef) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.credentials[ref]) > 0
}

func (o *origins) dropCredentials() {
	o.mu.Lock()
	defer o.mu.Unlock()
	clear(o.credentials)
}

// choose returns the origin to read: ref, which the core has named, or else an origin that a local
// client has named and that has failed less often than ref. So the bad registry of one client does
// not make the pulls of other clients fail.
func (o *origins) choose(ref swarm.OriginRef) swarm.OriginRef {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.best(ref)
}

// best returns what choose returns. The caller holds o.mu.
func (o *origins) best(ref swarm.OriginRef) swarm.OriginRef {
	for other := range o.credentials {
		if o.failures[other] < o.failures[ref] {
			ref = other
		}
	}
	return ref
}

// failed notes that a fetch from ref has failed. It returns true if the next fetch can read
// another origin, which has failed less often.
func (o *origins) failed(d digest.Digest, ref swarm.OriginRef, kind swarm.OriginErrorKind, err error) (another bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.err = fmt.Errorf("fetch %s from %s/%s: %w", contentOf(d), ref.Registry, ref.Repository, err)
	if kind == swarm.OriginNoRange {
		return false // it has the blob, and will be asked for the whole
	}
	if o.failures == nil {
		o.failures = make(map[swarm.OriginRef]int)
		close(o.firstFailure)
	}
	o.failures[ref]++
	return o.best(ref) != ref
}

// haveFailed reports whether any fetch of this pull has failed.
func (o *origins) haveFailed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.failures) > 0
}

// sentPiece notes that a piece on disk came from an origin.
func (o *origins) sentPiece(ref swarm.OriginRef) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Contains(o.sources, ref) {
		o.sources = append(o.sources, ref)
	}
}

// responsible returns the origin to name when the blob is wrong: the first that sent a piece or,
// if all came from peers, the one that a client named.
func (o *origins) responsible() swarm.OriginRef {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.sources) > 0 {
		return o.sources[0]
	}
	return o.named
}

// repository returns the name of the responsible origin for the log. The name is empty if this node
// fetched the blob from peers on behalf of other nodes, because those name only the digest.
func (o *origins) repository() string {
	ref := o.responsible()
	if ref.Zero() {
		return ""
	}
	return ref.Registry + "/" + ref.Repository
}

// refusedBy notes why a seed could not fetch the blob. If nobody else has the blob, local readers
// get an error that says so.
func (o *origins) refusedBy(seed peer.ID, m swarm.Refuse) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.refused = &RefusedError{Digest: m.Digest, Seed: seed, Kind: m.Kind}
}

// lastError returns why no origin gave the blob; nil if none was asked.
func (o *origins) lastError() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.err != nil:
		return o.err
	case o.refused != nil:
		return o.refused
	}
	return nil
}

// mayRead returns the credentials to read an origin with: those of the local client that has named
// it, or else this seed's own if a peer has asked for a private blob. mayRead returns an error if this
// node reads no origins at all, or if no local client has named this one and its registry is not
// listed (Origin.Listed). p is nil if the blob has no pull.
func (rs *originReads) mayRead(ctx context.Context, p *pull, o swarm.OriginRef) (authorization string, err error) {
	if rs.origin == nil {
		return "", &originError{swarm.OriginRefused, "this node reads no origin"}
	}
	var local, private bool
	if p != nil {
		authorization, local = p.origins.use(o)
		private = rs.visibility.needsCredentials(blobAt{p.digest, o})
	}
	switch {
	case local:
	case !rs.origin.Listed(o.Registry):
		return "", &originError{swarm.OriginRefused, fmt.Sprintf("registry %s is not listed", o.Registry)}
	case private && rs.logins != nil:
		if authorization, err = rs.logins.Authorization(ctx, o.Registry); err != nil {
			return "", &originError{swarm.OriginUnauthorized, err.Error()}
		}
	}
	return authorization, nil
}
