package clients

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"oras.land/oras-go/v2"
	"oras.land/oras-go/v2/content/memory"
	orasremote "oras.land/oras-go/v2/registry/remote"
	orasauth "oras.land/oras-go/v2/registry/remote/auth"

	"github.com/meshd-project/meshd/e2e/harness"
)

// matrixMesh starts a node that reads from three registries with the same images: one without
// login, one with user names and passwords (htpasswd), and one with tokens and TLS.
func matrixMesh(t *testing.T) (*harness.Mesh, []shape) {
	t.Helper()
	m := harness.PrepareMesh(t)
	n, r := m.Net, m.Registry
	auth := harness.StartTokenServer(t, n)
	basic, token := n.Host(205)+":5000", n.Host(206)+":5000"
	ca, cert, key := harness.NewCertificate(t, t.TempDir(), n.Host(206))
	harness.ServeRegistry(t, "basic", basic, r.Dir, harness.BasicAuthConfig(t))
	harness.ServeRegistry(t, "token", token, r.Dir, harness.TLSConfig(cert, key)+auth.RegistryConfig())
	m.Flags = []string{
		"--registry", harness.OpenHost + "=" + r.URL(), "--registry", harness.BasicHost + "=http://" + basic,
		// The token server of this test has no TLS. A node accepts that from a registry with https
		// only if the registry is marked insecure.
		"--registry", harness.GuardedHost + "=https://" + token + ",ca=" + ca + ",insecure",
	}
	m.Start(t, harness.SeedIn("east"))
	return m, pushShapes(t, r, "team/app")
}

// matrixClient is a client for the tests. pull pulls an image through the mirror, with a login
// unless user is "", and checks what it got.
type matrixClient struct {
	name   string
	unpack bool     // unpacks layers: gets only runnable shapes, and 110 layers only from OpenHost
	not    []string // shapes and registries that it does not support, even without a mirror
	pull   func(t *testing.T, s shape, user, password string) error
}

// Every client pulls every image that it supports from every kind of registry. If the registry
// wants a login, a client without one gets nothing.
func TestEveryClientPullsEveryImage(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "skopeo", "buildah", "curl")
	m, shapes := matrixMesh(t)
	mirror := m.Nodes[0].Mirror()
	t.Run("tools", func(t *testing.T) { pullMatrix(t, matrixTools(mirror), shapes) })
	harness.EachGeneration(t, func(t *testing.T, g harness.Generation) {
		pullMatrix(t, matrixRuntimes(t, g, mirror), shapes)
	})
}

// pullMatrix runs a parallel subtest for each client and registry.
func pullMatrix(t *testing.T, clients []matrixClient, shapes []shape) {
	for _, c := range clients {
		for _, host := range []string{harness.OpenHost, harness.BasicHost, harness.GuardedHost} {
			if slices.Contains(c.not, host) {
				continue
			}
			t.Run(c.name+"/"+host, func(t *testing.T) {
				t.Parallel()
				who, secret := harness.User, harness.Password
				if host == harness.OpenHost {
					who, secret = "", ""
				} else if err := c.pull(t, shapes[0].at(host), "", ""); err == nil {
					t.Error("pulled without a login")
				}
				for _, s := range shapes {
					if slices.Contains(c.not, s.name) || c.unpack && (!s.runnable || s.name == "many" && host != harness.OpenHost) {
						continue
					}
					if err := c.pull(t, s.at(host), who, secret); err != nil {
						t.Errorf("%s: %v", s.name, err)
					}
				}
			})
		}
	}
}

// at returns the shape under the name HOST/REPOSITORY, by which clients pull it through a mirror.
// Its image is a copy that the caller may change.
func (s shape) at(host string) shape {
	content, img := *s.img.Image, *s.img
	img.Image, img.Repo = &content, host+"/"+img.Repo
	s.img = &img
	return s
}

// creds returns the flag with a login as its value, or nothing if user is "".
func creds(flag, user, password string) []string {
	if user == "" {
		return nil
	}
	return []string{flag, user + ":" + password}
}

// matrixRuntimes starts the daemons of a generation and returns its clients.
func matrixRuntimes(t *testing.T, g harness.Generation, mirror string) []matrixClient {
	d, c := g.StartDocker(t, mirror), g.StartContainerd(t)
	var dockers sync.Mutex // held while dockerd is used: its images have the same name in all tests
	var dockerLacks []string
	if g == harness.Debian {
		dockerLacks = []string{"zstd"} // supported from version 23 on
	}
	var runtimes runtimes
	return []matrixClient{
		{"dockerd", true, dockerLacks, func(t *testing.T, s shape, user, password string) error {
			dockers.Lock()
			defer dockers.Unlock()
			d.Config = t.TempDir()
			if user != "" {
				d.Config = harness.LoginDir(t, mirror, user, password)
			}
			img := *s.img
			img.Repo, img.Digest = mirror+"/"+img.Repo, s.top
			defer d.Remove(&img)
			return d.Pull(&img)
		}},
		{"containerd", false, []string{"nothing"}, func(t *testing.T, s shape, user, password string) error {
			return c.Pull(t, s.img, mirror, "", append(creds("--user", user, password), "--platform", "linux/amd64")...)
		}},
		{"CRI", true, nil, func(t *testing.T, s shape, user, password string) error {
			var login []string
			if user != "" {
				login = []string{user, password}
			}
			return criPull(t, runtimes.of(t, g, mirror), s.img, login...)
		}},
		{"podman", true, nil, func(t *testing.T, s shape, user, password string) error {
			return g.PodmanPull(t, mirror, s.img, user, password)
		}},
	}
}

// matrixTools returns the clients that are tested in one version.
func matrixTools(mirror string) []matrixClient {
	return []matrixClient{
		{"buildah", true, []string{"many"} /* left out, because podman pulls it with the same library */, func(t *testing.T, s shape, user, password string) error {
			return buildahPull(t, mirror, s.img, user, password)
		}},
		{"skopeo", false, nil, func(t *testing.T, s shape, user, password string) error {
			return harness.SkopeoPull(t, mirror, s.img, creds("--src-creds", user, password)...)
		}},
		{"crane", false, nil, func(t *testing.T, s shape, user, password string) error {
			config := t.TempDir()
			if user != "" {
				config = harness.LoginDir(t, mirror, user, password)
			}
			return harness.CranePull(t, mirror, s.img, "DOCKER_CONFIG="+config)
		}},
		{"regctl", false, nil, func(t *testing.T, s shape, user, password string) error {
			return regctlPull(t, mirror, s.img, user, password)
		}},
		{"oras-go", false, nil, func(t *testing.T, s shape, user, password string) error {
			return orasPull(t, mirror, s, user, password)
		}},
		{"curl in ranges", false, nil, func(t *testing.T, s shape, user, password string) error {
			return curlPull(t, mirror, s, user, password)
		}},
	}
}

// runtimes has a containerd with the CRI plugin for each test, by test name. The tests cannot
// share one, because a containerd does not pull a layer that it already has from another registry.
type runtimes struct {
	mu sync.Mutex
	by map[string]*harness.Containerd
}

func (r *runtimes) of(t *testing.T, g harness.Generation, mirror string) *harness.Containerd {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.by == nil {
		r.by = map[string]*harness.Containerd{}
	}
	if r.by[t.Name()] == nil {
		r.by[t.Name()] = g.StartCRI(t, mirror)
	}
	return r.by[t.Name()]
}

// buildahPull pulls with buildah into a new storage and checks the image's id.
func buildahPull(t *testing.T, mirror string, img *harness.Image, user, password string) error {
	t.Helper()
	dir, err := os.MkdirTemp("", "meshd-e2e-buildah-")
	harness.Must(t, err)
	defer os.RemoveAll(dir)
	args := []string{"--root", dir + "/root", "--runroot", dir + "/run", "--storage-driver", "vfs", "pull", "-q", "--tls-verify=false"}
	if user != "" {
		args = append(args, "--creds", user+":"+password)
	}
	out, err := harness.Run("buildah", append(args, mirror+"/"+img.Repo+":"+img.Tag)...)
	if err == nil && !strings.Contains(out, img.Manifest.Config.Digest.Hex) {
		err = fmt.Errorf("buildah has %s, want %v", out, img.Manifest.Config.Digest)
	}
	return err
}

// orasPull pulls an image with oras-go, which checks every digest.
func orasPull(t *testing.T, mirror string, s shape, user, password string) error {
	repo, err := orasremote.NewRepository(mirror + "/" + s.img.Repo)
	if err != nil {
		return err
	}
	repo.PlainHTTP = true
	client := &orasauth.Client{Client: http.DefaultClient, Cache: orasauth.NewCache()}
	if user != "" {
		client.Credential = orasauth.StaticCredential(mirror, orasauth.Credential{Username: user, Password: password})
	}
	repo.Client = client
	desc, err := oras.Copy(t.Context(), repo, s.img.Tag, memory.New(), "", oras.DefaultCopyOptions)
	if err == nil && desc.Digest.String() != s.top.String() {
		err = fmt.Errorf("oras has %s, want %v", desc.Digest, s.top)
	}
	return err
}

// curlPull gets each blob with curl in two parts: the first half by a range request, then the rest
// by resuming the download.
func curlPull(t *testing.T, mirror string, s shape, user, password string) error {
	args := []string{"-sSf", "--max-time", "60"}
	if user != "" {
		args = append(args, "-u", user+":"+password)
	}
	for _, b := range s.img.Blobs() {
		file := filepath.Join(t.TempDir(), "blob")
		url := "http://" + mirror + "/v2/" + s.img.Repo + "/blobs/" + b.Digest.String()
		if half := b.Size / 2; half > 0 {
			if _, err := harness.Run("curl", append(args, "-o", file, "-r", "0-"+strconv.FormatInt(half-1, 10), url)...); err != nil {
				return err
			}
			args := append(args, "-o", file, "-C", "-")
			if _, err := harness.Run("curl", append(args, url)...); err != nil {
				return err
			}
		} else if _, err := harness.Run("curl", append(args, "-o", file, url)...); err != nil {
			return err
		}
		if b.Size == 0 {
			continue // curl writes no file for an empty blob
		}
		if err := harness.CheckFile(file, b.Digest); err != nil {
			return err
		}
	}
	return nil
}
