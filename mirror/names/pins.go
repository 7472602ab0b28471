package names

import (
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Pin is an image or model that this node has pinned, or keeps.
type Pin struct {
	Image oci.Image // as the operator has named it
	// Kept means that the node follows the tag. The fields below are empty then.
	Kept      bool
	Manifests []digest.Digest
	Private   bool // some of its parts have their private names
	PinNote
}

// PinNote is what a pin needs in an outage besides its blobs. It is stored with the pin.
type PinNote struct {
	Pinned Target  `json:"pinned"`
	Last   Meaning `json:"last"` // of the pin's name; empty in the pins of earlier releases
}

// Pins stores the pins of this node.
type Pins interface {
	List() []Pin
	// Save stores the notes of those pins that still have the same Pinned.
	Save([]Pin) error
}

// NoteFor returns the note for a new pin of an image, for which Lookup has returned a digest. Call
// PinsChanged when the pin is stored.
func (r *Resolver) NoteFor(i oci.Image, d digest.Digest) PinNote {
	m := r.meaning(r.nameOf(i))
	return PinNote{Target{Digest: d, Commit: m.Commit}, m}
}

// PinsChanged keeps the names of the pins in memory, and takes in their notes. It returns the pins.
func (r *Resolver) PinsChanged() []Pin {
	r.pinChanges.Lock()
	defer r.pinChanges.Unlock()
	pins := r.mesh().Pins.List()
	var held []Name
	for _, p := range pins {
		held = append(held, r.nameOf(p.Image))
		if p.Pinned.Commit != "" {
			held = append(held, TagName(p.Image.Ref, p.Pinned.Commit))
		}
	}
	r.records.pin(held)
	for _, p := range pins {
		if n := r.nameOf(p.Image); p.Last.At.After(r.records.get(n).At) && age(p.Last.At) >= 0 {
			r.restore(Record{Name: n, Meaning: p.Last, Size: -1})
		}
	}
	return pins
}

// pinnedAs returns what a pin holds under a name.
func (r *Resolver) pinnedAs(p Pin, n Name) (_ Target, ok bool) {
	if p.Image.Ref != n.Ref {
		return Target{}, false
	}
	if p.Kept { // any member can have an image kept, so only the registry says what it is
		m := r.meaning(r.nameOf(p.Image))
		if m.At.IsZero() || p.Image.Digest != "" && n.Kind == Tag {
			return Target{}, false
		}
		p.Pinned, p.Manifests = m.Target, []digest.Digest{m.Digest}
	}
	if n.Kind == Manifest {
		return Target{Digest: n.Digest}, slices.Contains(p.Manifests, n.Digest)
	}
	return p.Pinned, n.Kind == Tag && p.Pinned.Digest != "" && (n.Tag == p.Image.Tag || n.Tag == p.Pinned.Commit)
}

func (r *Resolver) isPinned(n Name) bool {
	return slices.ContainsFunc(r.mesh().Pins.List(), func(p Pin) bool {
		_, ok := r.pinnedAs(p, n)
		return ok
	})
}

// savePins stores the notes that have become outdated.
func (r *Resolver) savePins(pins []Pin) {
	var changed []Pin
	for _, p := range pins {
		m := r.meaning(r.nameOf(p.Image))
		if !p.Kept && !m.At.IsZero() && (m.Version != p.Last.Version || m.PublicAt.Sub(p.Last.PublicAt).Abs() > r.renewInterval()/2) {
			p.Last = m
			changed = append(changed, p)
		}
	}
	if len(changed) == 0 {
		return
	}
	if err := r.mesh().Pins.Save(changed); err != nil {
		log.Warnw("cannot save the tags of pinned images", "err", err)
	}
}
