package worlds

import (
	"math/rand/v2"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	kib = 1 << 10
	mib = 1 << 20
)

// layerSizes has the layers of each repository's image, the largest first. The sizes lie on both
// sides of a piece, of the small caches and of a stripe (16 MiB).
var layerSizes = map[string][]int64{
	"tiny":   {700 * kib, 90 * kib},
	"small":  {2*mib + 17},
	"layers": {3*mib + 5, 1200 * kib, 300 * kib},
	"medium": {6 * mib},
	"large":  {11*mib + 333},
	"giant":  {21*mib + 1, 600 * kib},
}

// catalog is the content of the real registry.
type catalog struct {
	addr   string
	latest map[string]*image // by repository
	old    map[string]*image // what a stale mirror has instead, under the tag "old"
	blobs  map[string]*blob  // by digest
}

type image struct {
	*harness.Image
	name     string // of its repository in the catalog
	manifest []byte
	config   *blob
	layers   []*blob
}

type blob struct {
	name   string // for reports
	digest string
	data   []byte
	of     *image
}

func (b *blob) size() int64    { return int64(len(b.data)) }
func (b *blob) String() string { return b.name }

// withoutLog keeps the harness from showing the registry's log when a world fails.
type withoutLog struct{ *testing.T }

func (withoutLog) Failed() bool { return false }

// pushCatalog starts a registry with all images.
func pushCatalog(t *testing.T) *catalog {
	c := &catalog{
		addr:   harness.StartRegistry(withoutLog{t}, harness.NewNetwork(t)).Addr,
		latest: map[string]*image{}, old: map[string]*image{}, blobs: map[string]*blob{},
	}
	for repo, sizes := range layerSizes {
		c.latest[repo] = c.push(t, repo, "latest", sizes)
		c.old[repo] = c.push(t, repo, "old", []int64{1100 * kib})
	}
	return c
}

func (c *catalog) push(t *testing.T, repo, tag string, sizes []int64) *image {
	img := &image{name: repo}
	add := func(part string, data []byte) *blob {
		digest, _ := static.NewLayer(data, types.OCILayer).Digest()
		b := &blob{name: repo + ":" + tag + "/" + part, digest: digest.String(), data: data, of: img}
		c.blobs[b.digest] = b
		return b
	}
	var seed [32]byte
	copy(seed[:], repo+tag)
	random := rand.NewChaCha8(seed)
	var layers []v1.Layer
	for i, size := range sizes {
		data := make([]byte, size)
		_, _ = random.Read(data)
		layers = append(layers, static.NewLayer(data, types.OCILayer))
		img.layers = append(img.layers, add(string(rune('1'+i)), data))
	}
	built, about := harness.BuildImage(t, "team/"+repo, tag, "amd64", layers...)
	config, err := built.RawConfigFile()
	harness.Must(t, err)
	img.Image, img.config = about, add("config", config)
	img.manifest, err = built.RawManifest()
	harness.Must(t, err)
	ref, err := name.NewTag(c.addr+"/"+img.Repo+":"+tag, name.Insecure)
	harness.Must(t, err)
	harness.Must(t, remote.Write(ref, built))
	return img
}
