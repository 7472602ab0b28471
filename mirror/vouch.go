package mirror

import (
	"context"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/access"
)

// For the repositories in Config.Vouch, trusted nodes answer in the registry's place. Package access
// says when. A reference is a tag or a digest here.

// VouchPrefix turns a reference into the name under which it is saved, announced and asked for. No
// tag has such a name, so earlier releases do not mistake it for a public one.
const VouchPrefix = "vouch/"

// Vouchers are the trusted nodes. Implementations are safe for concurrent use.
type Vouchers interface {
	// Vouch asks which manifest a reference names, among the images that they hold, or have pinned
	// or kept.
	Vouch(ctx context.Context, ref oci.Ref, reference string, pinned bool) (digest.Digest, access.Word, error)
	// Uses tells them that a client with a login has got d for a reference. It does not wait.
	Uses(ref oci.Ref, reference string, d digest.Digest)
	// Hold stores a private manifest under its private name, where other nodes find it.
	Hold(ref oci.Ref, d digest.Digest, mediaType string, data []byte)
}

// UseVouchers makes Config.Vouch work. Call it after UsePeers and before the mirror serves clients.
func (m *Mirror) UseVouchers(v Vouchers) { m.manifests.vouchers = v }

// Vouches reports whether Config.Vouch names a repository.
func (m *Mirror) Vouches(ref oci.Ref) bool { return m.manifests.vouches(ref) }

func (m *manifests) vouches(ref oci.Ref) bool { return m.vouchers != nil && m.access.Vouches(ref) }

// vouched answers a client's query by the word of a trusted node, after the registry's err.
func (m *manifests) vouched(ctx context.Context, q manifestQuery, err error) (document, bool) {
	if q.forNode || m.vouchers == nil || !m.access.MayVouch(q.Ref, err) {
		return document{}, false
	}
	d := q.digest
	word, ok := m.access.VouchedManifest(q.Ref, d, err)
	if !ok {
		var unknown error
		if d, word, unknown = m.vouchers.Vouch(ctx, q.Ref, q.reference, oci.IsGone(err)); unknown != nil || q.digest != "" && d != q.digest {
			return document{}, false
		}
	}
	doc, ok := m.readMesh(ctx, document{digest: d}, vouchedWant(q.Ref, d, -1, word))
	if !ok || !oci.Accepts(q.accept, doc.mediaType) {
		return document{}, false
	}
	m.access.Vouched(q.Ref, doc.outline(), word)
	doc.vouched, doc.from, doc.until = true, word.From, word.Until
	doc.warnings = []string{`299 - "the registry does not serve this image; a trusted node vouches for it"`}
	m.logOutage("a trusted node vouches for an image", "ref", q.Ref.String(), "blob", d, "peer", word.From, "err", err)
	return doc, true
}

// vouchedWant asks the mesh, and not the registry, for a part of an image.
func vouchedWant(ref oci.Ref, d digest.Digest, size int64, w access.Word) BlobWant {
	if w.Private {
		return BlobWant{Ref: ref, Digest: d, Size: size, FromPeers: true}
	}
	return BlobWant{Digest: d, Size: size}
}

// sighting is a key of manifests.seen.
type sighting struct {
	ref       oci.Ref
	reference string
}

// Seen returns the manifest that the registry has last named for a reference, to any credentials,
// if Config.Vouch names the repository. At is zero if the registry has lost it since.
func (m *Mirror) Seen(ref oci.Ref, reference string) (Tag, bool) {
	return m.manifests.seen.Get(sighting{ref, reference})
}

// noteSeen records an answer of the registry for Seen.
func (m *manifests) noteSeen(ref oci.Ref, reference string, d digest.Digest, at time.Time) {
	if m.access.Vouches(ref) {
		for _, r := range []string{reference, d.String()} {
			m.seen.Add(sighting{ref, r}, Tag{Ref: ref, Name: VouchPrefix + r, Digest: d, At: at})
		}
	}
}

// noteLost records a 404 for Seen, unless the registry may only hide the image from this caller.
func (m *manifests) noteLost(q manifestQuery) {
	key := sighting{q.Ref, q.reference}
	t, seen := m.seen.Peek(key)
	if _, reader := m.access.StaleGrant(q.caller, t.Digest); seen && reader {
		t.At = time.Time{}
		m.seen.Add(key, t)
	}
}

// restoreSeen takes in an entry of an earlier run. It reports whether t is one.
func (m *manifests) restoreSeen(t Tag) bool {
	reference, ok := strings.CutPrefix(t.Name, VouchPrefix)
	if ok && m.access.Vouches(t.Ref) && t.Digest.Validate() == nil && !t.At.After(time.Now()) {
		m.seen.Add(sighting{t.Ref, reference}, t)
	}
	return ok
}

// onlyVouched reports whether a request may have been served although the image is not public.
func (m *Mirror) onlyVouched(rq request) bool { return m.Vouches(rq.Ref) && !m.loginWorked(rq) }
