package names

import (
	"cmp"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Pin is an image or model that this node has pinned, or keeps.
type Pin struct {
	Image oci.Image // as the operator has named it
	// Kept means that the node follows the tag. The fields below are empty then.
	Kept      bool
	Manifests []digest.Digest
	Private   bool // some of its parts are not known to be public
	PinNote
}

// PinNote is what a pin needs in an outage besides its blobs. It is stored with the pin.
type PinNote struct {
	NameNote // for the pin's own name
	// Attested has the further names that clients ask for: the manifests of platforms, and for
	// Docker the referrers and signatures.
	Attested []AttestedNote `json:"attested,omitempty"`
}

// SamePin reports whether two notes are for the same content.
func (p PinNote) SamePin(other PinNote) bool {
	return p.Pinned == other.Pinned && slices.EqualFunc(p.Attested, other.Attested, func(a, b AttestedNote) bool {
		return a.Digest == b.Digest && a.Pinned == b.Pinned
	})
}

// NameNote has the version of a name that was pinned, and its newest version.
type NameNote struct {
	Pinned Target     `json:"pinned"`
	Last   Resolution `json:"last"` // empty in the pins of earlier releases
	// Named is when the name last stood for Pinned. It matters only if Last is another version.
	Named time.Time `json:"named,omitzero"`
}

// isPinned reports whether a version is the pinned one.
func (note NameNote) isPinned(m Resolution) bool {
	return note.Pinned.Digest == m.Digest || note.Pinned.Version() == m.Version
}

// AttestedNote is the note for a Manifest, or for the Referrers of an attestation, or for the Tag that
// lists them.
type AttestedNote struct {
	Kind   Kind          `json:"kind"`
	Digest digest.Digest `json:"digest"` // of the manifest or the attestation
	NameNote
}

// pinnedName is one of the names that a pin holds.
type pinnedName struct {
	Name
	*NameNote // points into pin, so that savePins can update it
	pin       *Pin
}

// namesOf returns the names that pins hold.
func (r *Resolver) namesOf(pins []Pin) (all []pinnedName) {
	for i := range pins {
		p := &pins[i]
		own := []pinnedName{{r.nameOf(p.Image), &p.NameNote, p}}
		for j, note := range p.Attested {
			if note.Digest.Validate() == nil {
				own = append(own, pinnedName{r.attestedName(p.Image.Ref, note), &p.Attested[j].NameNote, p})
			}
		}
		for _, n := range r.fixedNamesOf(*p) {
			if !slices.ContainsFunc(own, func(noted pinnedName) bool { return noted.Name == n }) {
				own = append(own, pinnedName{n, new(NameNote), p})
			}
		}
		all = append(all, own...)
	}
	return all
}

// fixedNamesOf returns the names of all manifests of a pin, or that of a model's commit.
func (r *Resolver) fixedNamesOf(p Pin) (fixed []Name) {
	n := r.nameOf(p.Image)
	if p.Kept {
		p.Pinned = r.recorded(n).Target
	}
	top := fixedName(n, p.Pinned)
	switch {
	case !top.Valid():
		return nil
	case n.Model:
		return []Name{top}
	case p.Kept:
		return r.manifestsHere(top)
	}
	fixed = []Name{top}
	for _, d := range p.Manifests {
		isList := slices.ContainsFunc(p.Attested, func(note AttestedNote) bool { return note.Kind == Referrers && note.Pinned.Digest == d })
		if !isList { // only meshd knows the digest under which it stores a list of referrers
			fixed = append(fixed, ManifestName(n.Ref, d))
		}
	}
	return fixed
}

func (r *Resolver) attestedName(ref oci.Ref, note AttestedNote) Name {
	switch api, tag := r.referrersOf(ref, note.Digest); note.Kind {
	case Referrers:
		return api
	case Tag:
		return tag
	default:
		return ManifestName(api.Ref, note.Digest)
	}
}

// Pins stores the pins of this node.
type Pins interface {
	List() []Pin
	// Save stores the notes of those pins that have not been replaced meanwhile (see SamePin).
	Save([]Pin) error
}

// NoteFor returns the note for a new pin of an image, for which Lookup has returned a digest.
// manifests are all those of the pin. Call PinsChanged when the pin is stored.
func (r *Resolver) NoteFor(i oci.Image, d digest.Digest, attestations, manifests []digest.Digest) PinNote {
	m := r.newestVersion(r.nameOf(i))
	out := PinNote{NameNote: NameNote{Pinned: Target{Digest: d, Commit: m.Commit}, Last: m}}
	add := func(kind Kind, digests []digest.Digest) {
		for _, d := range digests {
			note := AttestedNote{Kind: kind, Digest: d}
			if m := r.newestVersion(r.attestedName(i.Ref, note)); !m.At.IsZero() {
				note.NameNote = NameNote{Pinned: m.Target, Last: m}
				out.Attested = append(out.Attested, note)
			}
		}
	}
	add(Referrers, attestations)
	add(Tag, attestations)
	if !i.Model {
		add(Manifest, manifests)
	}
	return out
}

// PinsChanged keeps the records of pinned names from being evicted, and loads the notes of the
// pins. It returns the pins.
func (r *Resolver) PinsChanged() []Pin {
	r.pinChanges.Lock()
	defer r.pinChanges.Unlock()
	pins := r.mesh().Pins.List()
	pinned := r.namesOf(pins)
	held := make(map[Name]Resolution)
	for _, p := range pinned {
		held[p.Name] = held[p.Name].merge(p.version())
	}
	r.records.pin(held)
	for _, p := range pinned {
		switch isNews := p.Last.At.After(r.newestVersion(p.Name).At) && age(p.Last.At) >= 0; {
		case !isNews:
		case p.isImageTag() && !p.isPinned(p.Last):
			r.see(p.Name, p.Last, nil)
		default:
			r.restore(Record{Name: p.Name, Resolution: p.Last, Size: -1})
		}
	}
	return pins
}

// longAgo is the date of a pinned version if its tag has moved under an earlier release, which did
// not save NameNote.Named.
var longAgo = time.Unix(0, 0)

// version returns the pinned version of a tag, with the time at which the tag has last named it. For
// other names, the result is empty.
func (p pinnedName) version() Resolution {
	switch {
	case !p.isImageTag(), p.isFixed(), !fixedName(p.Name, p.Pinned).Valid():
		return Resolution{}
	case p.isPinned(p.Last):
		return NewResolution(p.Pinned, p.Last.At, false)
	}
	return NewResolution(p.Pinned, cmp.Or(p.Named, longAgo), false)
}

// pinnedVersion returns the version of a tag that this node has pinned, or an empty one. It is public
// for as long as the registry gives its digest or commit to anonymous clients.
func (r *Resolver) pinnedVersion(n Name) Resolution {
	m := r.records.get(n).pin
	if m.At.IsZero() {
		return m
	}
	fixed := r.recorded(fixedName(n, m.Target))
	m.Digest = cmp.Or(fixed.Digest, m.Digest) // the list of a commit's files may have grown
	if m.At.After(r.ledger.refusalOf(anonymous, n)) {
		m.PublicAt = fixed.PublicAt
	}
	return m
}

// hasMoved reports whether the registry has last named another version than the pinned one.
func (r *Resolver) hasMoved(p pinnedName) bool {
	m := r.records.get(p.Name).newest()
	if p.Pinned == (Target{}) || m.At.IsZero() {
		return false
	}
	return !p.isPinned(m) && !slices.Contains(p.pin.Manifests, m.Digest) // a Narrow response names one platform
}

// MovedPins returns the pinned images whose tags have moved, as far as this node has heard.
func (r *Resolver) MovedPins() (moved []oci.Image) {
	for _, p := range r.namesOf(r.mesh().Pins.List()) {
		if p.Name == r.nameOf(p.pin.Image) && r.hasMoved(p) {
			moved = append(moved, p.pin.Image)
		}
	}
	return moved
}

// pinnedAs returns what a pin holds under a name.
func (r *Resolver) pinnedAs(p Pin, n Name) (_ Target, ok bool) {
	if p.Image.Ref != n.Ref {
		return Target{}, false
	}
	if p.Kept { // any node can ask for an image to be kept, so only the registry says what it is
		m := r.recorded(r.nameOf(p.Image))
		if m.At.IsZero() || p.Image.Digest != "" && n.Kind == Tag {
			return Target{}, false
		}
		p.Pinned = m.Target
		p.Manifests = []digest.Digest{m.Digest}
	}
	if n.Kind == Manifest {
		return Target{Digest: n.Digest}, slices.Contains(p.Manifests, n.Digest)
	}
	if subject, ok := n.Subject(); ok {
		for _, note := range p.Attested {
			if note.Digest == subject.Digest && r.attestedName(n.Ref, note).For(n.Runtime) == n {
				return note.Pinned, true
			}
		}
	}
	namesPin := n.Tag == p.Image.Tag || n.Tag == p.Pinned.Commit
	return p.Pinned, n.Kind == Tag && p.Pinned.Digest != "" && namesPin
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
	for i := range pins {
		outdated := false
		for _, n := range r.namesOf(pins[i : i+1]) {
			m := r.newestVersion(n.Name)
			hasNote := n.Pinned != Target{} || n.NameNote == &n.pin.NameNote
			differs := m.Version != n.Last.Version || m.PublicAt.Sub(n.Last.PublicAt).Abs() > r.renewInterval()/2
			if hasNote && differs && !m.At.IsZero() {
				if n.isPinned(n.Last) {
					n.Named = n.Last.At
				}
				n.Last = m
				outdated = true
			}
		}
		if outdated && !pins[i].Kept {
			changed = append(changed, pins[i])
		}
	}
	if len(changed) == 0 {
		return
	}
	if err := r.mesh().Pins.Save(changed); err != nil {
		log.Warnw("cannot save the tags of pinned images", "err", err)
	}
}
