package mirror

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/access"
)

// A lazy puller goes on reading blobs after a restart of the node, and does not ask for the manifest
// again. This file restores the grants for public blobs, which count only during an outage.

// blobPrefix begins the Name of a Tag that stands for a blob. No tag has such a name, so earlier
// releases skip it.
const blobPrefix = "blob/"

// blobIn is a blob in a repository.
type blobIn struct {
	ref    oci.Ref
	digest digest.Digest
}

// RangeGrants returns what Restore needs besides Tags: the public blobs of which clients have read
// ranges. There are at most Config.MaxTags.
func (m *Mirror) RangeGrants() (out []Tag) {
	for _, b := range m.ranged.Keys() {
		if g, ok := m.access.OwnGrant(caller{Ref: b.ref}, b.digest); ok {
			out = append(out, Tag{Ref: b.ref, Name: blobPrefix + b.digest.String(), Digest: b.digest, At: g.At, Size: g.Size})
		}
	}
	return out
}

// restoreRangeGrant takes in an entry of RangeGrants. It reports whether t is one.
func (m *Mirror) restoreRangeGrant(t Tag) bool {
	ok := strings.HasPrefix(t.Name, blobPrefix)
	if ok && t.Digest.Validate() == nil && !t.At.After(time.Now()) {
		m.ranged.Add(blobIn{t.Ref, t.Digest}, struct{}{})
		m.access.AllowedEarlier(caller{Ref: t.Ref}, access.Manifest{Digest: t.Digest, Size: t.Size}, t.At)
	}
	return ok
}

// restoredManifests are the public manifests of an earlier run whose grants do not cover their
// blobs yet. Reading thousands of manifests would delay the start, so each is read when a client
// first asks for a blob of its repository. It is safe for concurrent use.
type restoredManifests struct {
	mu     sync.Mutex // guards unread, and is held until the manifests of a repository are covered
	unread map[oci.Ref][]digest.Digest
}

func (r *restoredManifests) add(ref oci.Ref, d digest.Digest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unread == nil {
		r.unread = make(map[oci.Ref][]digest.Digest)
	}
	if !slices.Contains(r.unread[ref], d) {
		r.unread[ref] = append(r.unread[ref], d)
	}
}

// cover extends the grants for the manifests of a repository to their blobs.
func (r *restoredManifests) cover(m *manifests, ref oci.Ref) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range r.unread[ref] {
		if doc, ok := m.local(caller{Ref: ref}, d); ok {
			m.access.AllowStale(caller{Ref: ref}, doc.outline())
		}
	}
	delete(r.unread, ref)
}
