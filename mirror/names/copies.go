package names

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

// Limits for the private manifests that are kept in memory too.
const (
	maxPrivateSize = 128 << 10 // bytes of one manifest
	maxPrivates    = 128
)

const (
	// maxSummaryBytes is the memory for parsed manifests. It is enough for 2,000 images of ten layers.
	maxSummaryBytes = 4 << 20
	summaryOverhead = 256 // bytes for the key and the tables of each entry
)

// local returns a verified copy of a manifest that is kept here. It does not check access.
func (r *Resolver) local(c Caller, d digest.Digest) (Document, bool) {
	if d == "" {
		return Document{}, false
	}
	if c.Auth != anonymous {
		if doc, ok := r.privateCopy(ManifestName(c.Ref, d)); ok {
			return doc, true
		}
	}
	mediaType, data, ok := r.mesh().Disk.Get(c.Ref, d, false)
	if !ok {
		return Document{}, false
	}
	return r.verified(d, mediaType, data)
}

// privateCopy returns a private manifest that the registry has confirmed in its repository. It
// prefers the disk, so that the manifest counts as used, and a damaged file is noticed.
func (r *Resolver) privateCopy(n Name) (Document, bool) {
	if r.isHeld(n) {
		if mediaType, data, ok := r.mesh().Disk.Get(n.Ref, n.Digest, true); ok {
			return r.verified(n.Digest, mediaType, data)
		}
	}
	doc, ok := r.private.Get(n)
	if ok {
		// The disk may have room again. If not, the copy in memory serves.
		_ = r.mesh().Disk.Put(n.Ref, doc.Digest, doc.MediaType, doc.Data, true)
	}
	return doc, ok
}

// verified returns a manifest from the disk, unless it is damaged. It parses the manifest only if the
// summary is not cached.
func (r *Resolver) verified(d digest.Digest, mediaType string, data []byte) (Document, bool) {
	if !oci.Matches(d, data) {
		log.Warnw("manifest on disk is damaged, asking the registry", "blob", d)
		return Document{}, false
	}
	summary, ok := r.summaries.Get(d)
	if !ok {
		summary = oci.Summarize(data)
		// The clone lets go of the request, of which d may be a part.
		r.summaries.Add(digest.Digest(strings.Clone(d.String())), summary, summaryOverhead+summary.Bytes())
	}
	return documentWith(summary, d, mediaType, data), true
}

// keep stores a copy of a manifest that the caller may read. An anonymous caller makes it public.
func (r *Resolver) keep(c Caller, doc Document) {
	if oci.IsSchema1(doc.MediaType) {
		return
	}
	doc.Warnings = nil
	err := r.mesh().Disk.Put(c.Ref, doc.Digest, doc.MediaType, doc.Data, c.Auth != anonymous)
	if err != nil {
		log.Warnw("manifest not stored", "blob", doc.Digest, "err", err)
	}
	if c.Auth != anonymous && len(doc.Data) <= maxPrivateSize {
		r.private.Add(ManifestName(c.Ref, doc.Digest), doc)
	}
}

// fromMesh gets a manifest from the mesh. mediaType is what the registry has said, or "".
func (r *Resolver) fromMesh(ctx context.Context, want fetch.Request, mediaType string) (Document, bool) {
	ctx, cancel := context.WithTimeout(ctx, maxMeshPatience)
	defer cancel()
	want.Kind = fetch.Manifest
	want.From &^= fetch.Seeds // seeds do not know which digests belong to manifests
	data, err := r.mesh().Content.Manifest(ctx, want)
	if err == nil && !oci.Matches(want.Digest, data) {
		err = oci.ErrCorrupt
	}
	if err == nil {
		err = oci.CheckEntries(data)
	}
	if err != nil {
		log.Infow("the mesh did not deliver a manifest", "ref", want.String(), "blob", want.Digest, "err", err)
		return Document{}, false
	}
	return newDocument(want.Digest, mediaType, data), true
}

// maxQueueTime is how long a manifest waits for its turn. Together with maxMeshPatience, it is less
// than the 30 s for which containerd waits for a response.
const maxQueueTime = 5 * time.Second

// awaitTurn waits until the node has room to fetch a manifest. The mesh's time begins afterwards.
func (r *Resolver) awaitTurn(ctx context.Context, ref oci.Ref, d digest.Digest) (leave func()) {
	return r.mesh().Content.AwaitTurn(ctx, fetch.Request{Kind: fetch.Manifest, Ref: ref, Digest: d}, maxQueueTime)
}

// fromAnywhere returns the request to the mesh for content that the registry has allowed.
func fromAnywhere(ref oci.Ref, d digest.Digest, size int64) fetch.Request {
	return fetch.Request{Ref: ref, Digest: d, Size: size, From: fetch.Mesh | fetch.Containerd | fetch.Direct}
}

// fromPeers returns a request to the mesh that never reaches the registry.
func fromPeers(ref oci.Ref, d digest.Digest, size int64, private bool) fetch.Request {
	return fetch.Request{Ref: ref, Digest: d, Size: size, Private: private, From: fetch.Peers | fetch.Seeds}
}

// meshCopy returns what the Inventory knows a blob or manifest by.
func (r *Resolver) meshCopy(ref oci.Ref, d digest.Digest, private bool) fetch.Copy {
	return fetch.Copy{Name: r.mesh().Inventory.Name(ref, d), Private: private}
}

// copyOf finds a manifest on this node or at peers, without the registry. It returns a private
// copy only if private is true.
func (r *Resolver) copyOf(ctx context.Context, n Name, private bool) (Document, bool) {
	if private {
		if doc, ok := r.privateCopy(n); ok {
			return doc, true
		}
	}
	doc, ok := r.local(Caller{Ref: n.Ref}, n.Digest)
	if ok || !private && !r.mesh().Content.AnyConnected(ctx) {
		return doc, ok
	}
	defer r.awaitTurn(ctx, n.Ref, n.Digest)()
	doc, ok = r.fromMesh(ctx, fromPeers(n.Ref, n.Digest, -1, private), "")
	ok = ok && (n.Model || doc.Size <= r.cfg.ManifestMax)
	if ok && !private {
		r.keep(Caller{Ref: n.Ref}, doc)
	}
	return doc, ok
}

// useManifests counts a private manifest and its index as used, so that the cache keeps them as long
// as the layer that a client is reading.
func (r *Resolver) useManifests(c Caller, d digest.Digest) {
	for depth := 0; d != "" && depth < maxNesting; depth++ {
		r.mesh().Disk.Use(c.Ref, d)
		d = r.ledger.raw(c.Auth, ManifestName(c.Ref, d)).via
	}
}

// manifestsHere returns a manifest and all manifests below it, as far as they are on this node.
func (r *Resolver) manifestsHere(top Name) (here []Name) {
	level := []Name{top}
	for range maxNesting + 1 {
		var below []Name
		for _, n := range level {
			if !r.isHere(n) || slices.Contains(here, n) {
				continue
			}
			here = append(here, n)
			doc, ok := r.local(Caller{Ref: n.Ref}, n.Digest)
			if !ok {
				doc, _ = r.privateCopy(n)
			}
			for _, p := range doc.Summary.Parts {
				if p.Manifest {
					below = append(below, partName(n.Ref, p))
				}
			}
		}
		level = below
	}
	return here
}
