package names

import (
	"context"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Every refusal counts, no matter which part of the node sent the request. This file records the
// refusals of requests that the resolver has not sent itself.

// Overhear records the refusal of a download, of the anonymous request that precedes a password,
// or of a password under test. It is the callback for origin.Client.WatchRefusals.
func (r *Resolver) Overhear(ctx context.Context, no origin.Refusal) {
	if no.Subject == origin.OfPassword {
		r.NoteRefusal(Caller{no.Ref, no.Authorization})
		return
	}
	n := TagName(no.Ref, no.Reference)
	switch d := digest.Digest(no.Reference); {
	case no.Subject == origin.OfBlob:
		n = BlobName(no.Ref, d)
	case !oci.ValidTag(no.Reference):
		n = ManifestName(no.Ref, d)
	}
	if _, aboutReferrers := n.Subject(); aboutReferrers || !n.Valid() {
		return // some registries refuse these tags to clients that may pull
	}
	err := r.classify(ctx, no.Authorization, n, no.Err)
	if isRefusal(err) {
		q := Query{Name: n, Auth: no.Authorization, publicCheck: no.Authorization == anonymous}
		r.refused(ctx, q, err)
		r.passOn(q, err)
	}
}

// NoteRefusal records a refusal that a client of the proxy has got from the registry or its token
// server. It counts for the whole registry if the caller names no repository.
func (r *Resolver) NoteRefusal(c Caller) {
	kind := repository
	if c.Ref.Repository == "" {
		kind = registry
	}
	r.refusedAlone(c.Auth, Name{Ref: c.Ref, Kind: kind})
}

// NoteToken records that a client of the proxy has got a new token for its login. The token may
// have other rights than the last one, so the next request asks the registry.
func (r *Resolver) NoteToken(c Caller) {
	if c.Auth == anonymous {
		return
	}
	now := r.clock.now()
	r.ledger.change(r.ledger.key(c.Auth, Name{Ref: c.Ref, Kind: repository}), func(e *entry) { e.newToken = now })
	r.denials.Remove(r.repositoryKey(c))
}

// LimitedWithoutLogin reports whether the registry has just limited anonymous requests for a
// repository that no login has read here.
func (r *Resolver) LimitedWithoutLogin(ref oci.Ref) bool {
	return r.Limited(Name{Ref: ref, Kind: Manifest}) && r.lastLogin(Name{Ref: ref}).IsZero()
}
