package harness

import (
	"crypto/sha256"
	"fmt"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/bcrypt"
)

// debianRegistry is the program of Debian's package docker-registry.
const debianRegistry = "docker-registry"

// Registry is a process of a real registry, with a proxy in front of it that counts the bytes it
// sends to nodes.
type Registry struct {
	*Process
	Addr  string // of the registry itself, for pushes and for pulls that the proxy must not count
	Dir   string
	Proxy *Proxy

	program string
}

// URL returns the URL of the proxy, from which nodes read.
func (r *Registry) URL() string { return "http://" + r.Proxy.Addr }

// StartRegistry starts an empty registry with Debian's docker-registry.
func StartRegistry(t testing.TB, n Network) *Registry {
	t.Helper()
	NeedPrograms(t, debianRegistry)
	return startRegistry(t, n, debianRegistry)
}

// StartBuiltRegistry starts an empty registry that is built from its Go module, so nothing has to be
// installed.
func StartBuiltRegistry(t testing.TB, n Network) *Registry {
	t.Helper()
	return startRegistry(t, n, Program(t, "github.com/meshd-project/meshd/e2e/distribution"))
}

func startRegistry(t testing.TB, n Network, program string) *Registry {
	t.Helper()
	r := &Registry{Addr: n.Host(200) + ":5000", Dir: t.TempDir(), program: program}
	r.Process = serveRegistry(t, program, "registry", r.Addr, r.Dir, "")
	r.Proxy = StartProxy(t, n.Host(201)+":5000", "http://"+r.Addr)
	return r
}

// StartSecond starts another registry that has the content of r, and a proxy for it. config
// is added to the configuration of the new registry, for instance an auth section.
func (r *Registry) StartSecond(t testing.TB, n Network, config string) *Registry {
	t.Helper()
	g := &Registry{Addr: n.Host(203) + ":5000", Dir: r.Dir, program: r.program}
	g.Process = serveRegistry(t, g.program, "guarded", g.Addr, g.Dir, config)
	g.Proxy = StartProxy(t, n.Host(204)+":5000", "http://"+g.Addr)
	return g
}

// TLSConfig returns lines that make docker-registry use TLS. They belong at the end of the http
// section of its configuration.
func TLSConfig(cert, key string) string {
	return fmt.Sprintf("  tls:\n    certificate: %s\n    key: %s\n", cert, key)
}

// BasicAuthConfig returns an auth section for docker-registry's configuration that admits only
// User with Password.
func BasicAuthConfig(t testing.TB) string {
	t.Helper()
	hash, err := bcrypt.GenerateFromPassword([]byte(Password), bcrypt.MinCost)
	Must(t, err)
	htpasswd := filepath.Join(t.TempDir(), "htpasswd")
	Must(t, os.WriteFile(htpasswd, fmt.Appendf(nil, "%s:%s\n", User, hash), 0o600))
	return fmt.Sprintf("auth:\n  htpasswd:\n    realm: registry\n    path: %s\n", htpasswd)
}

// ServeRegistry starts docker-registry at addr with its data in dir, and waits until it answers.
// The text more is added to the end of its configuration.
func ServeRegistry(t testing.TB, name, addr, dir, more string) *Process {
	t.Helper()
	return serveRegistry(t, debianRegistry, name, addr, dir, more)
}

func serveRegistry(t testing.TB, program, name, addr, dir, more string) *Process {
	t.Helper()
	config := filepath.Join(dir, name+".yml")
	text := fmt.Sprintf("version: 0.1\nlog:\n  level: error\n  accesslog:\n    disabled: true\nstorage:\n  filesystem:\n    rootdirectory: %s\n  delete:\n    enabled: true\nhttp:\n  addr: %s\n%s",
		filepath.Join(dir, "data"), addr, more)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "serve", config)
	cmd.Env = append(os.Environ(), "OTEL_TRACES_EXPORTER=none")
	p := StartProcess(t, name, cmd)
	p.WaitFor(t, "answer", time.Minute, func() error {
		resp, err := HTTPClient.Get("http://" + addr + "/v2/")
		if err != nil {
			return err
		}
		return resp.Body.Close()
	})
	return p
}

// PushImage pushes an image with random layers of the given sizes. The same seed gives the same
// image.
func (r *Registry) PushImage(t testing.TB, repo string, seed int64, layers ...int64) *Image {
	t.Helper()
	img, i := NewImage(t, repo, seed, layers...)
	ref, err := name.NewTag(r.Addr+"/"+repo+":latest", name.Insecure)
	Must(t, err)
	Must(t, remote.Write(ref, img, remote.WithJobs(2)))
	return i
}

// PushIndex pushes an image for several processor architectures, each with one random layer of the
// given size. It returns the digest of the index, and the images, which are named by digest.
func (r *Registry) PushIndex(t testing.TB, repo string, seed, layer int64, archs ...string) (index v1.Hash, images []*Image) {
	t.Helper()
	var all v1.ImageIndex = mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for i, arch := range archs {
		img, info := NewImage(t, repo, seed+int64(i), layer)
		info.Tag = info.Digest.String()
		images = append(images, info)
		all = mutate.AppendManifests(all, mutate.IndexAddendum{Add: img, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}})
	}
	ref, err := name.NewTag(r.Addr+"/"+repo+":latest", name.Insecure)
	Must(t, err)
	Must(t, remote.WriteIndex(ref, all))
	index, err = all.Digest()
	Must(t, err)
	return index, images
}

// PushBlob pushes random bytes as a blob that no manifest refers to.
func (r *Registry) PushBlob(t testing.TB, repo string, seed, size int64) Blob {
	t.Helper()
	data := make([]byte, size)
	rand.New(rand.NewSource(seed)).Read(data)
	ref, err := name.NewRepository(r.Addr+"/"+repo, name.Insecure)
	Must(t, err)
	Must(t, remote.WriteLayer(ref, static.NewLayer(data, types.OCILayer)))
	return Blob{Repo: repo, Hash: v1.Hash{Algorithm: "sha256", Hex: fmt.Sprintf("%x", sha256.Sum256(data))}, Data: data}
}
