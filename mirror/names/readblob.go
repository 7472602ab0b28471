package names

import (
	"context"
	"errors"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/send"
)

// BlobAccess is a caller's permission to read a blob. Read is the only way to use it, so that no
// check can be left out.
type BlobAccess struct {
	resolver *Resolver
	caller   Caller
	digest   digest.Digest
	grant    Grant
}

// BlobReader brings a blob to a client.
type BlobReader interface {
	// HasPublicCopy reports whether the blob is complete on this disk, and known to be public.
	HasPublicCopy() bool
	// Open opens the blob, and sends nothing to the client.
	Open(fetch.Request) (send.Content, error)
	// Send sends and closes an open blob. It returns how many bytes the client has got.
	Send(send.Content) (int64, error)
}

// AllowBlob returns the caller's permission to read a blob, or the reason why it has none.
func (r *Resolver) AllowBlob(ctx context.Context, c Caller, d digest.Digest) (BlobAccess, error) {
	g, err := r.allowBlob(ctx, c, d)
	return BlobAccess{r, c, d, g}, err
}

// Size returns the size of the blob in bytes as the registry or a manifest has told it, or -1.
func (a BlobAccess) Size() int64 { return a.grant.size }

// Read opens the blob, and sends it once it is certain that the caller may have that copy.
func (a BlobAccess) Read(ctx context.Context, to BlobReader) error {
	r := a.resolver
	q := r.requestFor(ctx, a.caller.Ref, a.digest, a.grant)
	sent, err := a.read(ctx, q, to)
	if !oci.IsRefusal(err) || sent > 0 || !q.From.Has(fetch.Origin) {
		return err
	}
	// The fetch may have had another client's credentials, so the registry is asked about these.
	_, _ = r.askBlob(ctx, Caller{q.Ref, q.Authorization}, q.Digest, false)
	if a.caller.Auth != anonymous && !q.IsPrivate() { // the blob may have turned private
		_, err = a.read(ctx, r.requestFor(ctx, a.caller.Ref, a.digest, a.grant), to)
	}
	return err
}

func (a BlobAccess) read(ctx context.Context, q fetch.Request, to BlobReader) (sent int64, err error) {
	blob, err := a.open(q, to)
	if err != nil {
		return 0, err
	}
	if q.Authorization != anonymous {
		err = a.confirm(ctx, to)
	}
	if err != nil {
		_ = blob.Close()
		blob, err = a.openUnconfirmed(q, to, err)
	}
	if err != nil {
		return 0, err
	}
	return to.Send(blob)
}

// confirm has the registry confirm that the repository has the blob. If the registry cannot
// answer, a public copy on this disk is sent without confirmation.
func (a BlobAccess) confirm(ctx context.Context, to BlobReader) error {
	if a.resolver.isStale(a.caller.Ref, a.grant) && to.HasPublicCopy() {
		return nil
	}
	err := a.resolver.confirmBlob(ctx, a.caller, a.digest, a.grant)
	if err != nil && !oci.IsRefusal(err) && to.HasPublicCopy() {
		return nil
	}
	return err
}

// open opens the blob. If the blob seems corrupt, open tries again without the size, because the
// manifest or one response may have had a wrong size.
func (a BlobAccess) open(q fetch.Request, to BlobReader) (send.Content, error) {
	hint := q.Size
	blob, err := to.Open(q)
	if !errors.Is(err, oci.ErrCorrupt) || hint < 0 {
		return blob, err
	}
	q.Size = -1
	blob, err = to.Open(q)
	if err != nil || blob.Size() != hint {
		a.resolver.forgetSize(BlobName(a.caller.Ref, a.digest), a.grant)
	}
	return blob, err
}

// openUnconfirmed is called if the registry has not confirmed a private blob, because of cause. A public
// copy at peers needs no confirmation, and neither does the registry's own response to the caller.
func (a BlobAccess) openUnconfirmed(q fetch.Request, to BlobReader, cause error) (send.Content, error) {
	if oci.IsOutage(cause) {
		blob, err := to.Open(fromPeers(q.Ref, q.Digest, q.Size, false))
		if err == nil {
			return blob, nil
		}
	}
	if oci.IsRefusal(cause) || a.resolver.Away(q.Ref) {
		return nil, cause
	}
	q.From = fetch.Direct
	return to.Open(q)
}
