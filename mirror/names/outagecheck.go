package names

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/mirror/origin"
)

// OutageCheck is the check behind meshd doctor --outage. It answers the requests of one pull as the
// resolver would if the registry were down now. It runs the same code on a copy of the resolver's
// records and ledger, and that copy cannot reach any registry. The check shares the saved grants
// with the resolver, and adds nothing to them but what trusted nodes report. Only one goroutine
// may use an OutageCheck.
type OutageCheck struct {
	Basis // of all responses so far: the earliest Until, and the first From
	// Unconfirmed has the blobs of which the client would get no private copy, see confirmBlob.
	Unconfirmed []digest.Digest

	away   *Resolver
	client Caller
	model  ModelQuery
	files  map[digest.Digest]ModelFile // of the model, by their digests
}

// NewOutageCheck begins an outage check for a client. Close it after use.
func (r *Resolver) NewOutageCheck(c Caller) *OutageCheck {
	c.Ref.Registry = oci.Canonical(c.Ref.Registry)
	r.coverStored(c.Ref) // the copy does not know which manifests are still unread
	away := newResolver(r.cfg, awayRegistries{r.registries}, r.grants)
	away.hub = r.hub
	away.hasher = r.hasher
	away.ledger.hasher = r.ledger.hasher
	away.logOutage = func(string, ...any) {}
	mesh := *r.mesh()
	mesh.Witnesses = awayWitnesses{mesh.Witnesses}
	away.Join(mesh)
	copyCache(away.ledger.entries, r.ledger.entries)
	copyCache(away.ledger.refusals, r.ledger.refusals)
	copyCache(away.private, r.private)
	copyCache(away.vouchedReports, r.vouchedReports)
	copyCache(away.visible, r.visible)
	away.attested.Store(r.NeedsAttestations())
	copyCache(away.stocks, r.stocks)
	copyCache(away.opened, r.opened)
	copyCache(away.readable, r.readable)
	away.records.copyFrom(r.records)
	return &OutageCheck{away: away, client: c}
}

func copyCache[K comparable, V any](to, from *lru.Cache[K, V]) {
	for _, key := range from.Keys() {
		if value, ok := from.Peek(key); ok {
			to.Add(key, value)
		}
	}
}

// Close ends the outage check.
func (o *OutageCheck) Close() { o.away.endCalls() }

// Manifest returns the manifest that the client would get. It fetches it from peers if need be.
func (o *OutageCheck) Manifest(ctx context.Context, i oci.Image) (Document, error) {
	if i.Model {
		return o.modelManifest(ctx, i.Tag)
	}
	n := o.away.nameOf(i)
	doc, err := o.away.inOutage(ctx, Query{Name: n, Auth: o.client.Auth, Accept: oci.AcceptAll}, ErrAway)
	if err == nil && !doc.missing {
		o.add(doc.Basis)
		if n.Kind == Tag { // clients then ask for its digest
			return o.Manifest(ctx, oci.Image{Ref: i.Ref, Digest: doc.Digest})
		}
		return doc, nil
	}
	if !o.away.mayRecall(n.Ref) {
		return Document{}, fmt.Errorf("%s has never responded to this host, and is not allowed here by `%s`", n.Registry, clientsetup.AllowCommand(n.Registry))
	}
	if m, named := o.away.firstGranted(o.client.Auth, n, o.away.recall(ctx, Question{Name: n}, true)); named {
		return Document{}, fmt.Errorf("no host has the manifest %s for this client", contentName(n, m.Target).Digest)
	}
	if n.Kind == Manifest {
		return Document{}, fmt.Errorf("neither this host nor a trusted node has a record of the manifest %s for this client", n.Digest)
	}
	return Document{}, fmt.Errorf("neither this host nor a trusted node can resolve the tag %s for this client", i.Tag)
}

// Referrers returns the referrers that Docker would get for an attestation.
func (o *OutageCheck) Referrers(ctx context.Context, attestation oci.Image) (Listing, error) {
	l, err := o.away.listing(ctx, attestation, Query{Auth: o.client.Auth, now: true})
	if err != nil {
		return l, fmt.Errorf("neither this host nor a trusted node can list the referrers of %s for this client", attestation.Digest)
	}
	o.add(l.Basis)
	return l, nil
}

func (o *OutageCheck) modelManifest(ctx context.Context, revision string) (Document, error) {
	v, ok := o.away.ViewInOutage(ctx, ModelQuery{Caller: o.client, Revision: revision}, ErrAway)
	files, complete := o.away.hub.Files(o.client.Ref, v.Commit)
	if !ok || !complete {
		return Document{}, fmt.Errorf("neither this host nor a trusted node can list the files of the revision %s for this client", revision)
	}
	o.add(v.Basis)
	o.model = ModelQuery{Caller: o.client, Revision: v.Commit}
	o.files = make(map[digest.Digest]ModelFile)
	for _, f := range files {
		o.files[f.Digest] = f
	}
	data, err := o.away.hub.List(o.client.Ref, v.Commit, false)
	return newDocument(digest.FromBytes(data), "", data), err
}

// Blob returns the copy in the mesh that the pull would look for. The blob belongs to a manifest that
// Manifest has returned. ok is false if the client would be refused.
func (o *OutageCheck) Blob(ctx context.Context, blob digest.Digest) (_ fetch.Copy, ok bool) {
	if f, ok := o.files[blob]; ok {
		o.model.Path = f.Path
		v, ok := o.away.ViewInOutage(ctx, o.model, ErrAway)
		o.add(v.Basis)
		return o.away.meshCopy(o.client.Ref, blob, v.Private), ok
	}
	g, err := o.away.HeadBlob(ctx, o.client, blob) // unlike AllowBlob, it takes no fresh grant
	if err != nil {
		return fetch.Copy{}, false
	}
	o.add(Basis{Until: g.until})
	w := o.away.requestFor(ctx, o.client.Ref, blob, g)
	unconfirmed := w.Authorization != anonymous && o.away.confirmBlob(ctx, o.client, blob, g) != nil
	if unconfirmed {
		o.Unconfirmed = append(o.Unconfirmed, blob)
	}
	return o.away.meshCopy(o.client.Ref, blob, w.IsPrivate() && !unconfirmed), true
}

func (o *OutageCheck) add(b Basis) {
	o.From = cmp.Or(o.From, b.From)
	if !b.Until.IsZero() {
		o.Until = earlier(cmp.Or(o.Until, b.Until), b.Until)
	}
}

// awayRegistries are registries that never respond.
type awayRegistries struct{ Registries }

func (awayRegistries) Do(context.Context, origin.Request) (*http.Response, error) {
	return nil, ErrAway
}

func (awayRegistries) HeadBlob(context.Context, origin.BlobRequest) (int64, error) { return 0, ErrAway }
func (awayRegistries) Sent(oci.Ref, digest.Digest, string) bool                    { return false }
func (awayRegistries) Answers(context.Context, string) bool                        { return false }
func (awayRegistries) Waiting(string) error                                        { return nil }

// awayWitnesses are the trusted nodes as they would be if they could not reach the registry either.
type awayWitnesses struct{ Witnesses }

func (awayWitnesses) Tell(Name)                   {}
func (awayWitnesses) TellGrants(Name, Hash, bool) {}

func (w awayWitnesses) Ask(ctx context.Context, q Question) []Report {
	if q.Mode != Remembered {
		return nil
	}
	return w.Witnesses.Ask(ctx, q)
}
