package hub

import (
	"errors"
	"fmt"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/gateway"
)

// A preheat treats a revision as an image, whose layers are those of the manifest.

// Keep takes the manifest of a public repository from another node, which wants this node to fetch
// its layers (Layer). No client is answered from that manifest, because only the hub and trusted
// nodes may say what a revision contains.
func (h *Hub) Keep(repository string, data []byte) error {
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
	return nil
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

// Layer returns the files of a layer of a manifest that List has returned or Keep has taken: one, or
// several if an earlier release has stored the manifest. authorization is for files that not
// everybody may read.
func (h *Hub) Layer(repository string, d digest.Digest, authorization string) (files []gateway.File, err error) {
	l, ok := h.layers.Get(layerKey{repository, d})
	if !ok {
		return nil, fmt.Errorf("no known manifest of %s has %s", repository, d)
	}
	for _, at := range l.files {
		f, err := h.files.HubFile(at, Access{Authorization: authorization, Private: !l.public, FromPeers: !l.public && authorization == ""})
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

// IsPublicLayer implements names.Hub.
func (h *Hub) IsPublicLayer(ref oci.Ref, d digest.Digest) bool {
	l, _ := h.layers.Get(layerKey{ref.Repository, d})
	return l.public
}
