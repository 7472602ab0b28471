//go:build linux

package lazy

import (
	"archive/tar"
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/meshd-project/meshd/e2e/harness"
)

// files are the contents of an image by absolute path.
type files map[string][]byte

// addFile adds a file of this machine under the same path.
func (f files) addFile(t *testing.T, path string) {
	t.Helper()
	data, err := os.ReadFile(path)
	harness.Must(t, err)
	f[filepath.Clean(path)] = data
}

// addProgram adds a program of this machine and the libraries that it needs.
func (f files) addProgram(t *testing.T, path string) {
	t.Helper()
	libraries, err := harness.Run("ldd", path)
	harness.Must(t, err)
	f.addFile(t, path)
	for _, found := range regexp.MustCompile(`(/\S+) \(0x`).FindAllStringSubmatch(libraries, -1) {
		f.addFile(t, found[1])
	}
}

// archive returns the files as a tar archive.
func (f files) archive(t *testing.T) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, path := range slices.Sorted(maps.Keys(f)) {
		header := &tar.Header{Name: path[1:], Size: int64(len(f[path])), Mode: 0o755}
		if info, err := os.Stat(path); err == nil {
			header.ModTime = info.ModTime().Truncate(time.Second) // or Python compiles its modules again
		}
		harness.Must(t, w.WriteHeader(header))
		_, err := w.Write(f[path])
		harness.Must(t, err)
	}
	harness.Must(t, w.Close())
	return out.Bytes()
}

// push pushes an image that has the files in one eStargz layer, and returns the layer's size.
func (f files) push(t *testing.T, to *harness.Registry, repository string) int64 {
	t.Helper()
	archive, blob := filepath.Join(t.TempDir(), "tar"), filepath.Join(t.TempDir(), "layer")
	harness.Must(t, os.WriteFile(archive, f.archive(t), 0o600))
	toc, err := harness.Run(harness.Tool(t, "./estargz"), archive, blob)
	harness.Must(t, err)
	layer, err := tarball.LayerFromFile(blob, tarball.WithMediaType(types.OCILayer))
	harness.Must(t, err)
	img, _ := harness.BuildImage(t, repository, "latest", runtime.GOARCH)
	img, err = mutate.Append(img, mutate.Addendum{
		Layer: layer, Annotations: map[string]string{"containerd.io/snapshot/stargz/toc.digest": strings.TrimSpace(toc)},
	})
	harness.Must(t, err)
	img, err = mutate.Config(img, v1.Config{Env: []string{"PATH=/usr/bin:/bin"}})
	harness.Must(t, err)
	ref, err := name.NewTag(to.Addr+"/"+repository+":latest", name.Insecure)
	harness.Must(t, err)
	harness.Must(t, remote.Write(ref, img))
	size, err := layer.Size()
	harness.Must(t, err)
	return size
}
