package names

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/oci/platform"
)

// How long the search for the parts of one version may take. The clients of models give up sooner.
const (
	imageSearchTimeout = 5 * time.Second
	modelSearchTimeout = 1500 * time.Millisecond
)

// stock says how much the mesh has of one version of an image or model.
type stock struct {
	level stockLevel
	parts int // the files of a model; for an image, 1 if its top manifest is there
	at    time.Time
}

type stockLevel uint8

const (
	incomplete        stockLevel = iota
	lacksAttestations            // only these are missing, and this host has a client that pulls them
	complete
)

// stockOf searches the mesh for the parts of a version of a tag. It fetches only manifests.
// Concurrent clients share one search, and its result is cached for OutageTTL.
func (r *Resolver) stockOf(ctx context.Context, tag Name, o option) stock {
	c := Caller{Ref: tag.Ref}
	question := fmt.Sprintln("stock", o.Target, o.private, o.onlyConfirmed)
	if s, ok := r.stocks.Get(r.questionKey(c, question)); ok && age(s.at) < OutageTTL {
		return s
	}
	s, _ := Share(ctx, r, c, question, func(ctx context.Context) (s stock, _ error) {
		if tag.Model {
			s = r.modelStock(ctx, tag.Ref, o)
		} else {
			s = r.imageStock(ctx, tag.Ref, o)
		}
		s.at = time.Now()
		if ctx.Err() == nil {
			r.stocks.Add(r.questionKey(c, question), s)
		}
		return s, nil
	})
	return s
}

func (r *Resolver) modelStock(ctx context.Context, ref oci.Ref, o option) (s stock) {
	ctx, cancel := context.WithTimeout(ctx, modelSearchTimeout)
	defer cancel()
	files, listed := r.hub.Files(ref, r.loadList(ctx, ref, o.Target, o.private))
	var blobs []fetch.Copy
	for _, f := range files {
		if !f.Empty {
			blobs = append(blobs, r.meshCopy(ref, f.Digest, o.private))
		}
	}
	s.parts = r.mesh().Inventory.Count(ctx, blobs)
	if listed && s.parts == len(blobs) {
		s.level = complete
	}
	return s
}

func (r *Resolver) imageStock(ctx context.Context, ref oci.Ref, o option) (s stock) {
	ctx, cancel := context.WithTimeout(ctx, imageSearchTimeout)
	defer cancel()
	search := imageSearch{r: r, ref: ref, private: o.private, onlyConfirmed: o.onlyConfirmed}
	top, ok := search.manifest(ctx, o.Digest)
	if !ok {
		return s
	}
	s.parts = 1
	if !search.hasParts(ctx, top, 0) {
		return s
	}
	s.level = complete
	for _, d := range search.attestations {
		if r.NeedsAttestations() && !search.hasImage(ctx, d, maxNesting) {
			s.level = lacksAttestations
		}
	}
	return s
}

// imageSearch looks in the mesh for the parts of an image that this host would pull.
type imageSearch struct {
	r             *Resolver
	ref           oci.Ref
	private       bool            // private copies count too
	onlyConfirmed bool            // as in option
	attestations  []digest.Digest // of the images so far
}

func (s *imageSearch) hasImage(ctx context.Context, d digest.Digest, depth int) bool {
	m, ok := s.manifest(ctx, d)
	return ok && s.hasParts(ctx, m, depth)
}

func (s *imageSearch) manifest(ctx context.Context, d digest.Digest) (oci.Manifest, bool) {
	n := ManifestName(s.ref, d)
	// Ask whether any node has the manifest first, because a fetch takes longer to fail.
	if !s.r.isHere(n) && s.r.mesh().Inventory.Count(ctx, []fetch.Copy{s.r.meshCopy(s.ref, d, s.private)}) == 0 {
		return oci.Manifest{}, false
	}
	doc, ok := s.r.copyOf(ctx, n, s.private)
	m, _ := oci.ParseManifest(doc.Data)
	return m, ok
}

func (s *imageSearch) hasParts(ctx context.Context, m oci.Manifest, depth int) bool {
	var blobs []fetch.Copy
	for _, desc := range m.AllBlobs() {
		if p, ok := oci.PartOf(desc); ok && p.Size != 0 && len(desc.Data) == 0 {
			blobs = append(blobs, s.blobCopy(p.Digest))
		}
	}
	if len(m.Manifests) == 0 {
		return s.r.mesh().Inventory.Count(ctx, blobs) == len(blobs)
	}
	image, ok := oci.PartOf(entryForHost(m.Manifests))
	if !ok || depth == maxNesting {
		return false
	}
	for _, entry := range m.Manifests {
		if oci.AttestedImage(entry) == image.Digest {
			s.attestations = append(s.attestations, entry.Digest)
		}
	}
	return s.hasImage(ctx, image.Digest, depth+1)
}

func (s *imageSearch) blobCopy(d digest.Digest) fetch.Copy {
	mayBePrivate := !s.onlyConfirmed || s.r.isHeld(BlobName(s.ref, d))
	return s.r.meshCopy(s.ref, d, s.private && mayBePrivate)
}

// entryForHost returns the entry of an index that containerd and docker take on this host. If no entry
// is for this host, it returns the first.
func entryForHost(index []v1.Descriptor) v1.Descriptor {
	host, _ := platform.Parse("linux/" + runtime.GOARCH) // always valid
	if fitting := host.Choose(platform.Entries(index)); len(fitting) > 0 {
		return index[fitting[0]]
	}
	return index[0]
}

// isHere reports whether this node has a manifest, without reading it.
func (r *Resolver) isHere(n Name) bool {
	if n.Digest == "" {
		return false
	}
	return r.private.Contains(n) || r.mesh().Inventory.IsHere(r.meshCopy(n.Ref, n.Digest, true))
}
