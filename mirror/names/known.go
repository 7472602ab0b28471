package names

import (
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Known is a manifest with the name that clients used for it.
type Known struct {
	oci.Image // Tag is "" if it was asked for by digest
	// Private means that the name must not be shown to people without credentials.
	Private bool
	// Document is the manifest if it is private and in memory. Callers must not change it.
	Document []byte
}

// Known returns the last manifest of each tag and revision, and the manifests that were asked for by
// digest, for the list of the cache.
func (r *Resolver) Known() (out []Known) {
	r.saveLists()
	all := r.records.all()
	type stored struct {
		registry string
		digest   digest.Digest
	}
	pulled := make(map[stored]bool) // a label does not rename what anonymous clients have got
	for _, rec := range all {
		if rec.Name.Kind == Manifest && !r.recordedIn(rec).PublicAt.IsZero() {
			pulled[stored{rec.Name.Registry, rec.Digest}] = true
		}
	}
	listed := make(map[oci.Image]bool) // several runtimes may have the same response
	for _, rec := range all {
		n := rec.Name
		k := Known{Image: oci.Image{Ref: n.Ref, Tag: n.Tag, Digest: rec.Digest}, Private: r.recordedIn(rec).PublicAt.IsZero()}
		exists := rec.Digest != "" && !rec.isLost()
		if !n.isImage() || !exists || listed[k.Image] {
			continue
		}
		publicElsewhere := n.Kind == Manifest && pulled[stored{n.Registry, rec.Digest}]
		if k.Private && (n.Model || publicElsewhere) {
			continue
		}
		if n.Kind == Manifest && r.isLabelled(rec) {
			k.Private = false
		}
		if doc, ok := r.private.Peek(ManifestName(n.Ref, rec.Digest)); ok && k.Private {
			k.Document = doc.Data
		}
		out = append(out, k)
		listed[k.Image] = true
	}
	return out
}

func (r *Resolver) isLabelled(rec Record) bool {
	return !rec.Labelled.IsZero() && rec.Labelled.After(r.ledger.refusedAt(anonymous, rec.Name))
}

// Witnessed returns the records that other nodes may ask this node about in an outage.
func (r *Resolver) Witnessed() []Record {
	all := r.records.all()
	for i, rec := range all {
		all[i].Resolution = r.recordedIn(rec)
	}
	return slices.DeleteFunc(all, func(rec Record) bool {
		n := rec.Name
		if n == (Name{}) || n.Kind == Blob {
			return true // only tags, manifests and lists with a known name count
		}
		if r.Vouches(n.Ref) {
			return rec.At.IsZero()
		}
		isPrivateDigest := n.Kind == Manifest && rec.PublicAt.IsZero()
		return isPrivateDigest || age(rec.At) >= r.cfg.maxAge()
	})
}

// PulledTags returns the public tags of images that this host's clients have lately pulled, the last
// used first. It leaves out narrow responses, which other nodes do not adopt.
func (r *Resolver) PulledTags() []Record {
	return slices.DeleteFunc(r.Witnessed(), func(rec Record) bool {
		isImageTag := rec.Name.isImageTag() && !rec.Name.Model
		isShared := !rec.PublicAt.IsZero() && !rec.Narrow
		return !isImageTag || !isShared || !rec.Pulled
	})
}
