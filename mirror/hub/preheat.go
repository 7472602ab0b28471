package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/gateway"
)

// A preheat treats a revision as an image, whose layers are those of the manifest.

// Keep takes a manifest of a public repository from another node, which wants this one to fetch its
// layers (Layer). Clients get no answers from it, because only the hub and trusted nodes may say what a
// revision contains.
func (h *Hub) Keep(repository string, d digest.Digest, data []byte) error {
	r, ok := parseRepository(repository)
	if !ok {
		return errors.New("invalid name of a repository")
	}
	s, layers, err := parseManifest(data)
	if err != nil {
		return err
	}
	for _, l := range layers {
		h.rememberLayer(r, s.commit, l, true)
	}
	return h.docs.Put(d, ManifestType, data)
}

// Manifest returns the list of files of a revision for a preheat, as a manifest whose layers Layer
// then knows. If not everybody may read the files, the hub has to allow these credentials the
// largest: it gives small ones, such as the card of a gated model, to everybody. Such a list has
// the names of the files in the mesh, and is not kept on disk.
func (h *Hub) Manifest(ctx context.Context, repository, revision, authorization string) ([]byte, error) {
	r, ok := parseRepository(repository)
	if !ok || !(route{repository: r, revision: revision}).valid() {
		return nil, errors.New("invalid name of a revision")
	}
	s, err := h.load(ctx, r, revision, authorization)
	if err != nil {
		return nil, err
	}
	public := h.access.IsPublic(r.ref())
	if !public && len(s.files) > 0 {
		largest := slices.MaxFunc(s.files, func(a, b entry) int { return cmp.Compare(a.size, b.size) })
		if _, err := h.ask(ctx, route{resolve, r, s.commit, largest.path}, authorization); err != nil {
			return nil, err
		}
	}
	name := func(f File) digest.Digest { return h.files.HubName(f, !public) }
	for _, e := range s.files {
		h.rememberLayer(r, s.commit, layer{name(e.locate(r, s.commit)), []entry{e}}, public)
	}
	return s.manifest(r, name)
}

// rememberLayer keeps in memory how to get a layer of a manifest.
func (h *Hub) rememberLayer(r repository, commit string, l layer, public bool) {
	var files []File
	for _, e := range l.files {
		files = append(files, e.locate(r, commit))
	}
	h.layers.Add(layerKey{r.path(), l.name}, locatedLayer{files, public})
}

// layerKey names a layer of a manifest.
type layerKey struct {
	repository string
	digest     digest.Digest
}

// locatedLayer says how to get a layer of a manifest.
type locatedLayer struct {
	files  []File
	public bool
}

// maxLayers is how many layers are remembered.
const maxLayers = 1 << 17

// Layer returns the files of a layer of a manifest that Manifest has returned or Keep has taken: one, or
// several if the manifest is from an older node. authorization is for files that not everybody may read.
func (h *Hub) Layer(repository string, d digest.Digest, authorization string) (files []gateway.File, err error) {
	l, ok := h.layers.Get(layerKey{repository, d})
	switch {
	case !ok:
		return nil, fmt.Errorf("no known manifest of %s has %s", repository, d)
	case l.public:
		authorization = ""
	}
	for _, at := range l.files {
		f, err := h.files.HubFile(at, authorization)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

// PublicLayer reports whether everybody may read a layer of a manifest that Manifest has returned.
func (h *Hub) PublicLayer(repository string, d digest.Digest) bool {
	l, _ := h.layers.Get(layerKey{repository, d})
	return l.public
}
