package backend

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/seed/keep"
	"github.com/meshd-project/meshd/seed/preheat"
)

// Pins has the pins of the store and the images that this node keeps. It implements names.Pins.
type Pins struct {
	Store  *store.Store
	Keeper *keep.Keeper
}

// List implements names.Pins.
func (s Pins) List() (out []names.Pin) {
	for _, stored := range s.Store.Pins() {
		if p, ok := s.decode(stored); ok {
			out = append(out, p)
		}
	}
	for _, wish := range s.Keeper.Wishes() {
		if image, err := preheat.ParseImage(wish.Image, oci.DockerHub); err == nil && s.Keeper.Concerns(wish) {
			out = append(out, names.Pin{Image: image, Kept: true})
		}
	}
	return out
}

func (s Pins) decode(stored store.Pin) (p names.Pin, ok bool) {
	var err error
	if p.Image, err = preheat.ParseImage(stored.Name, oci.DockerHub); err != nil || len(stored.Blobs) == 0 {
		return p, false
	}
	p.Manifests = s.manifestsOf(stored)
	p.Private = IsPrivatePin(s.Store, stored)
	if json.Unmarshal(stored.Note, &p.PinNote) != nil || p.Pinned.Digest.Validate() != nil {
		// Earlier releases wrote no note. If they stored the manifest, it is the first blob.
		p.Pinned = names.Target{}
		if first, _ := store.Content(stored.Blobs[0]); slices.Contains(p.Manifests, first) {
			p.Pinned.Digest = first
		}
	}
	return p, true
}

// IsPrivatePin reports whether a pin holds a blob that is not known to be public, or holds nothing yet.
func IsPrivatePin(st *store.Store, p store.Pin) bool {
	private := true
	for _, name := range p.Blobs {
		switch info, _ := st.Stat(name); {
		case info.Public:
			private = false
		case info.Complete:
			return true
		}
	}
	return private
}

// manifestsOf returns the manifests of a pin that are here. A pin lists them before its blobs.
func (s Pins) manifestsOf(stored store.Pin) (manifests []digest.Digest) {
	for _, name := range stored.Blobs {
		info, err := s.Store.Stat(name)
		if err != nil {
			continue
		}
		if info.MediaType == "" {
			break
		}
		d, _ := store.Content(name)
		manifests = append(manifests, d)
	}
	return manifests
}

// Save implements names.Pins.
func (s Pins) Save(pins []names.Pin) error {
	notes := make(map[string]names.PinNote)
	for _, p := range pins {
		notes[p.Image.String()] = p.PinNote
	}
	return s.Store.EditPins(func(stored store.Pin) store.Pin {
		if note, ok := notes[stored.Name]; ok {
			if now, _ := s.decode(stored); now.SamePin(note) {
				stored.Note, _ = json.Marshal(note) // strings and times always marshal
			}
		}
		return stored
	})
}

// Pin stores the manifests of an image, and then the pin p with all its blobs and the note. The
// caller has the blobs fetched.
func (b *Mesh) Pin(p *store.Pin, ref oci.Ref, c preheat.Contents, note names.PinNote) (err error) {
	if p.Blobs, err = StoreNames(ref, c); err != nil {
		return fmt.Errorf("%w: %w", store.ErrInvalid, err)
	}
	p.Note, _ = json.Marshal(note) // strings and times always marshal
	for i, d := range c.Documents {
		if err := b.putManifest(p.Blobs[i], d.MediaType, d.Data, c.Private); err != nil {
			log.Warnw("manifest not stored", "blob", d.Digest, "err", err) // the pin lists it as missing
			continue
		}
		b.Provide(p.Blobs[i])
	}
	return b.Store.Pin(*p)
}

// StoreNames returns the names in the store of an image's manifests, and then those of its blobs.
func StoreNames(ref oci.Ref, c preheat.Contents) (all []digest.Digest, err error) {
	for _, d := range c.Documents {
		all = append(all, d.Digest)
	}
	for _, l := range c.Layers {
		all = append(all, l.Digest)
	}
	for i := range all {
		all[i], err = store.Name(ref.Encoded().Registry, all[i])
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}
