package formats

import (
	"bytes"
	"fmt"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// The names of the two registries. One server stands for both.
const (
	Registry      = "registry.example"
	OtherRegistry = "other.example"
)

// The credentials for all that is private.
const (
	Login         = "alice:secret"
	Authorization = "Basic YWxpY2U6c2VjcmV0"
	HubToken      = "hf_alice"
)

// Arrival says how content has come to the host.
type Arrival int

// The kinds of Arrival.
const (
	Pulled         Arrival = iota
	PulledByDigest         // no tag names it
	Pinned
	Kept
	InContainerd // pulled, but the host serves its own layer from containerd's directory
	Begun        // a client has read the first BegunBytes of its own layer
)

// BegunBytes is the size of a piece.
const BegunBytes = 512 << 10

// Image is an index with the tag 1 and one platform.
type Image struct {
	Registry, Repository string
	Arrival              Arrival
	Private              bool
	OnBase               bool // it has the layer that other images have too
	Since                int  // the first format whose archive has it
}

// Images are the images in the archives, in the order of their arrival.
var Images = []Image{
	{Registry: Registry, Repository: "public/app", OnBase: true},
	{Registry: OtherRegistry, Repository: "public/tool", OnBase: true},
	{Registry: Registry, Repository: "public/exact", Arrival: PulledByDigest},
	{Registry: Registry, Repository: "public/pinned", Arrival: Pinned, OnBase: true},
	{Registry: Registry, Repository: "public/kept", Arrival: Kept, Since: 2},
	{Registry: Registry, Repository: "public/external", Arrival: InContainerd},
	{Registry: Registry, Repository: "public/lazy", Arrival: Begun},
	{Registry: Registry, Repository: "private/app", Private: true, OnBase: true},
	{Registry: Registry, Repository: "private/pinned", Private: true, Arrival: Pinned},
}

func (i Image) String() string { return i.Registry + "/" + i.Repository + ":1" }

// repeated returns content that has several pieces, and takes little room in an archive.
func repeated(text string, size int) []byte { return bytes.Repeat([]byte(text), size/len(text)+1) }

// Layer returns the layer that only this image has.
func (i Image) Layer() []byte { return repeated("layer of "+i.Repository+"\n", 3*BegunBytes) }

// Blobs returns the configuration, and then the layers.
func (i Image) Blobs() [][]byte {
	config := fmt.Appendf(nil, `{"architecture":"amd64","os":"linux","author":%q}`, i.Repository)
	if i.OnBase {
		return [][]byte{config, repeated("base layer\n", 3*BegunBytes), i.Layer()}
	}
	return [][]byte{config, i.Layer()}
}

// descriptor returns the fields of a descriptor. The JSON is written by hand, so that no library
// can change the digests.
func descriptor(mediaType string, data []byte) string {
	return fmt.Sprintf(`"mediaType":%q,"digest":%q,"size":%d`, mediaType, digest.FromBytes(data), len(data))
}

// Manifest returns the manifest of the platform.
func (i Image) Manifest() []byte {
	blobs := i.Blobs()
	var layers [][]byte
	for _, layer := range blobs[1:] {
		layers = append(layers, fmt.Appendf(nil, "{%s}", descriptor(v1.MediaTypeImageLayer, layer)))
	}
	return fmt.Appendf(nil, `{"schemaVersion":2,"mediaType":%q,"config":{%s},"layers":[%s]}`,
		v1.MediaTypeImageManifest, descriptor(v1.MediaTypeImageConfig, blobs[0]), bytes.Join(layers, []byte(",")))
}

// Index returns what the tag names.
func (i Image) Index() []byte {
	return fmt.Appendf(nil, `{"schemaVersion":2,"mediaType":%q,"manifests":[{%s,"platform":{"architecture":"amd64","os":"linux"}}]}`,
		v1.MediaTypeImageIndex, descriptor(v1.MediaTypeImageManifest, i.Manifest()))
}

// PushImages puts all Images into a registry.
func PushImages(r *origintest.Registry) {
	r.RequireLogin("private/", Authorization)
	for _, i := range Images {
		for _, blob := range i.Blobs() {
			r.Put(i.Repository+"/blobs/"+digest.FromBytes(blob).String(), "application/octet-stream", blob)
		}
		r.PushManifest(i.Repository, "", v1.MediaTypeImageManifest, i.Manifest())
		r.PushManifest(i.Repository, "1", v1.MediaTypeImageIndex, i.Index())
	}
}

// Model is a model with the branch main.
type Model struct {
	Name    string
	Arrival Arrival
	Private bool
	Since   int // the first format whose archive has it
}

// Models are the models in the archives.
var Models = []Model{
	{Name: "org/pulled", Since: 2},
	{Name: "org/pinned", Arrival: Pinned, Since: 2},
	{Name: "org/kept", Arrival: Kept, Since: 2},
	{Name: "org/private", Private: true, Since: 2},
	{Name: "org/private-pinned", Arrival: Pinned, Private: true, Since: 2},
}

func (m Model) String() string { return "hf://" + m.Name }

// Files returns a small and a large file, by their paths.
func (m Model) Files() map[string][]byte {
	return map[string][]byte{
		"config.json":       fmt.Appendf(nil, `{"name":%q}`, m.Name),
		"model.safetensors": repeated("weights of "+m.Name+"\n", 3*BegunBytes),
	}
}

// PushModels puts all Models into a hub.
func PushModels(h *hubtest.Hub) {
	for _, m := range Models {
		h.Add("models/"+m.Name, hubtest.Repository{Private: m.Private, Tokens: []string{HubToken}})
		h.Commit("models/"+m.Name, "main", m.Files())
	}
}
