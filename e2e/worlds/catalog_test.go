//go:build linux

package worlds

import (
	"bytes"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

const (
	kib = 1 << 10
	mib = 1 << 20
)

// layerSizes has the layers of each repository's image, the largest first. The sizes lie on both
// sides of a piece, of the small caches and of a stripe (16 MiB). No two are equal.
var layerSizes = map[string][]int64{
	"tiny":   {700 * kib, 90 * kib},
	"small":  {2*mib + 17},
	"layers": {3*mib + 5, 1200 * kib, 300 * kib},
	"medium": {6 * mib},
	"large":  {11*mib + 333},
	"giant":  {21*mib + 1, 600 * kib},
}

// catalog is the content of the real registry, of a hub, and of a server of files.
type catalog struct {
	addr   string // of the registry
	hub    *hubtest.Hub
	files  *httptest.Server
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

// fileName returns the name of a layer in its model, and as a plain file.
func (b *blob) fileName() string { return strings.TrimPrefix(b.digest, "sha256:") }

// blobAt returns the blob that the path of a URL ends with, or nil.
func (c *catalog) blobAt(urlPath string) *blob {
	return c.blobs["sha256:"+strings.TrimPrefix(path.Base(urlPath), "sha256:")]
}

// layerOfSize returns the layer that has this size, or nil.
func (c *catalog) layerOfSize(size int64) *blob {
	for _, img := range c.latest {
		for _, layer := range img.layers {
			if layer.size() == size {
				return layer
			}
		}
	}
	return nil
}

// withoutLog keeps the harness from showing the registry's log when a world fails.
type withoutLog struct{ *testing.T }

func (withoutLog) Failed() bool { return false }

// registryStarter starts an empty registry.
type registryStarter func(testing.TB, harness.Network) *harness.Registry

// pushCatalog starts the servers with all content.
func pushCatalog(t *testing.T, startRegistry registryStarter) *catalog {
	c := &catalog{
		addr:   startRegistry(withoutLog{t}, harness.NewNetwork(t)).Addr,
		latest: map[string]*image{}, old: map[string]*image{}, blobs: map[string]*blob{},
	}
	for repo, sizes := range layerSizes {
		c.latest[repo] = c.push(t, repo, "latest", sizes)
		c.old[repo] = c.push(t, repo, "old", []int64{1100 * kib})
	}
	c.startHub(t)
	c.files = httptest.NewServer(http.HandlerFunc(c.serveFile))
	t.Cleanup(c.files.Close)
	return c
}

// largeFile is the size from which on a model's file has a SHA-256, and lies in the hub's storage.
const largeFile = 2 * mib

// modelName returns the name of a repository at the hub, which has a public and a private copy.
func modelName(repo string, private bool) string {
	if private {
		return "private/" + repo
	}
	return "team/" + repo
}

func (c *catalog) startHub(t *testing.T) {
	hub, err := hubtest.New()
	harness.Must(t, err)
	t.Cleanup(hub.Close)
	hub.Large = largeFile
	// Each world makes its own delays and faults.
	hub.Distance = 0
	hub.Line = nil
	hub.Limit(math.MaxInt, time.Hour)
	for repo, img := range c.latest {
		files := map[string][]byte{}
		for _, layer := range img.layers {
			files[layer.fileName()] = layer.data
		}
		for _, private := range []bool{false, true} {
			at := "models/" + modelName(repo, private)
			hub.Add(at, hubtest.Repository{Private: private, Tokens: []string{rightPassword}})
			hub.Commit(at, "main", files)
		}
	}
	c.hub = hub
}

func (c *catalog) serveFile(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("ETag", `"1"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(c.blobAt(r.URL.Path).data))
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
