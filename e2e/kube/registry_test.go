//go:build kube

package kube

import (
	"archive/tar"
	"bytes"
	"maps"
	"math/rand"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/meshd-project/meshd/e2e/harness"
)

// registryName is the registry's name in references. Only the name server knows it.
const registryName = "registry.test"

// backend is the address at which images are pushed.
const backend = "127.0.0.1:5000"

// registry is the only registry that the cluster can reach. Its certificate is signed by an
// authority of its own, as those of many companies are. Repositories below private/ need a login.
type registry struct {
	*harness.Process
	proxy *harness.Proxy // counts what leaves the registry, to whomever
	ca    string         // file with the authority's certificate
	away  atomic.Bool    // it answers 503

	mu   sync.Mutex
	from map[string]bool // addresses from which a login for private images came
}

// app is an image that runs pause.
type app struct {
	ref   string // for pods
	layer string // its only one
	size  int64  // of the layer
}

func startRegistry(t testing.TB) *registry {
	t.Helper()
	dir := t.TempDir()
	ca, cert, key := harness.NewCertificate(t, dir, hostAddr, registryName)
	r := &registry{
		Process: harness.ServeRegistry(t, "registry", backend, dir, "  relativeurls: true\n"),
		proxy:   harness.StartProxy(t, "127.0.0.1:5001", "http://"+backend),
		ca:      ca,
		from:    make(map[string]bool),
	}
	server := &http.Server{Addr: hostAddr + ":443", Handler: r, ReadHeaderTimeout: time.Minute}
	go server.ListenAndServeTLS(cert, key) //nolint:errcheck // it is closed
	t.Cleanup(func() { server.Close() })
	return r
}

func (r *registry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if r.away.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if strings.HasPrefix(req.URL.Path, "/v2/private/") {
		if user, password, _ := req.BasicAuth(); user != harness.User || password != harness.Password {
			w.Header().Set("WWW-Authenticate", `Basic realm="registry"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		r.mu.Lock()
		r.from[strings.Split(req.RemoteAddr, ":")[0]] = true
		r.mu.Unlock()
	}
	r.proxy.ServeHTTP(w, req)
}

// logins returns the addresses from which a login for private images came.
func (r *registry) logins() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.from))
}

// sent returns how many bytes of the layer of an image have left the registry.
func (r *registry) sent(a app) int64 { return r.proxy.Counts().ByDigest[a.layer] }

func (r *registry) tag(t testing.TB, repo string) name.Tag {
	t.Helper()
	tag, err := name.NewTag(backend+"/"+repo, name.Insecure)
	harness.Must(t, err)
	return tag
}

// pushApp pushes an image that runs pause and has size random bytes besides, made from seed.
func (r *registry) pushApp(t testing.TB, repo string, seed, size int64) app {
	t.Helper()
	pause, err := os.ReadFile(program(t, "pause"))
	harness.Must(t, err)
	data := make([]byte, size)
	rand.New(rand.NewSource(seed)).Read(data)
	var files bytes.Buffer
	w := tar.NewWriter(&files)
	for name, content := range map[string][]byte{"pause": pause, "data": data} { // in any order
		harness.Must(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}))
		_, err = w.Write(content)
		harness.Must(t, err)
	}
	harness.Must(t, w.Close())
	layer := static.NewLayer(files.Bytes(), types.OCIUncompressedLayer)
	img, err := mutate.AppendLayers(mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON), layer)
	harness.Must(t, err)
	config, err := img.ConfigFile()
	harness.Must(t, err)
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Config.Entrypoint = "linux", runtime.GOARCH, []string{"/pause"}
	img, err = mutate.ConfigFile(img, config)
	harness.Must(t, err)
	harness.Must(t, remote.Write(r.tag(t, repo+":v1"), img))
	digest, err := layer.Digest()
	harness.Must(t, err)
	return app{registryName + "/" + repo + ":v1", digest.String(), int64(files.Len())}
}

// pushMeshd pushes the image that `make release` makes of a program, with the tag version.
func (r *registry) pushMeshd(t testing.TB, version, meshd string) {
	t.Helper()
	dir := t.TempDir()
	archive := filepath.Join(dir, "meshd.tar")
	_, err := harness.Run(program(t, "image"), "-version", version, "-o", archive, runtime.GOARCH+"="+meshd)
	harness.Must(t, err)
	_, err = harness.Run("tar", "-C", dir, "-xf", archive)
	harness.Must(t, err)
	index, err := layout.ImageIndexFromPath(dir)
	harness.Must(t, err)
	manifest, err := index.IndexManifest()
	harness.Must(t, err)
	platforms, err := index.ImageIndex(manifest.Manifests[0].Digest)
	harness.Must(t, err)
	harness.Must(t, remote.WriteIndex(r.tag(t, "meshd:"+version), platforms))
}
