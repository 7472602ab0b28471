package migrate

import (
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/seed/preheat"
)

// planner collects the moves of one migration. An interrupted migration has made some of them, so it
// looks for each manifest under its old and its new name.
type planner struct {
	store   *store.Store
	moves   store.Moves
	visited map[visit]bool
}

// visit is a manifest whose parts have their moves.
type visit struct {
	name   digest.Digest
	public bool
}

func makePlan(s *store.Store, old Old) store.Plan {
	p := planner{store: s, moves: make(store.Moves), visited: make(map[visit]bool)}
	for _, rec := range old.Records {
		p.addRecord(rec)
	}
	for _, b := range s.List() {
		p.addLargePrivateFile(b.Digest)
		// Most private images have no record with a name. But the name of a private manifest tells its
		// registry, and its base layers may be stored as public blobs.
		_, scoped := store.Content(b.Digest)
		isPrivateManifest := scoped && b.MediaType != "" && !b.Public
		if old.HasTags && isPrivateManifest {
			p.addManifest(b.Digest, false)
		}
	}
	var pins []store.Pin
	for _, pin := range s.Pins() {
		pins = append(pins, p.addPin(pin))
	}
	for _, b := range s.List() {
		if store.IsFile(b.Digest) && p.moves[b.Digest] == nil {
			p.addIfSmallPrivateFile(b)
		}
	}
	return store.Plan{Moves: p.moves, Pins: pins}
}

func (p planner) addRecord(rec names.Record) {
	if !rec.Name.Valid() {
		return
	}
	versions := []names.Resolution{rec.Resolution}
	if rec.Old != nil {
		versions = append(versions, rec.Old.Earlier...)
	}
	for _, m := range versions {
		d := m.Digest
		if rec.Name.Kind == names.Manifest || rec.Name.Kind == names.Blob {
			d = rec.Name.Digest
		}
		name, err := store.Scoped(rec.Name.Ref.Encoded().Registry, d)
		public := !m.PublicAt.IsZero() || !rec.Labelled.IsZero()
		switch {
		case err != nil:
		case rec.Name.Kind == names.Blob:
			p.addBlob(name, public)
		default:
			p.addManifest(name, public)
		}
	}
}

// addBlob gives a name to the old public blob with its content.
func (p planner) addBlob(name digest.Digest, public bool) {
	if content, scoped := store.Content(name); scoped {
		p.moves.Add(content, name, public)
	}
}

// addManifest is addBlob for a manifest and all that it names.
func (p planner) addManifest(name digest.Digest, public bool) {
	if name == "" || p.visited[visit{name, public}] {
		return
	}
	p.visited[visit{name, public}] = true
	p.addBlob(name, public)
	m := p.readManifest(name)
	if isAtHub(name) {
		p.addModelFiles(m, public)
		return
	}
	for _, desc := range m.AllBlobs() {
		if part, ok := oci.PartOf(desc); ok {
			p.addBlob(store.Sibling(name, part.Digest), public)
		}
	}
	for _, desc := range m.Manifests {
		if part, ok := oci.PartOf(desc); ok {
			p.addManifest(store.Sibling(name, part.Digest), public)
		}
	}
}

// readManifest returns an empty manifest if the store has none of that name.
func (p planner) readManifest(name digest.Digest) oci.Manifest {
	content, _ := store.Content(name)
	data, err := p.store.Data(content, names.MaxList)
	if err != nil {
		data, _ = p.store.Data(name, names.MaxList)
	}
	m, _ := oci.ParseManifest(data)
	return m
}

// addPin adds the moves of the blobs that a pin lists, and returns the pin with their new names.
func (p planner) addPin(pin store.Pin) store.Pin {
	image, err := preheat.ParseImage(pin.Name, oci.DockerHub)
	if err != nil || len(pin.Blobs) == 0 {
		return pin
	}
	// The pin of a private image begins with a private name. Its layers may have been public elsewhere.
	_, private := store.Content(pin.Blobs[0])
	if image.Model {
		list := pin.Blobs[0]
		if !private {
			list, _ = store.Scoped(oci.EncodedModelHub, list)
		}
		p.addManifest(list, !private)
	}
	pin.Blobs = slices.Clone(pin.Blobs)
	for i, old := range pin.Blobs {
		if name, err := store.Scoped(image.Encoded().Registry, old); err == nil {
			p.addBlob(name, !private)
			pin.Blobs[i] = name
		} else if image.Model {
			pin.Blobs[i] = p.modelFileName(old)
		}
	}
	return pin
}
