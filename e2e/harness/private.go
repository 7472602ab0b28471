package harness

import (
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// User and Password are the login for private repositories.
const (
	User     = "alice"
	Password = "geheim-4711"
)

// NewGuardedMesh starts a mesh and a registry that wants a token with each request. Clients of the
// nodes reach the registry under the name GuardedHost. users has the password of each user. Each
// of them may read repos, and open/app may be read without a login.
func NewGuardedMesh(t testing.TB, users map[string]string, repos []string, specs ...NodeSpec) (*Mesh, *TokenServer) {
	t.Helper()
	n := NewNetwork(t)
	access := map[string][]string{"": {"open/app"}}
	for u := range users {
		access[u] = repos
	}
	auth := StartTokenServerFor(t, n, users, access)
	r := StartRegistry(t, n)
	m := &Mesh{Net: n, Registry: r, Origin: r.URL(), Dir: t.TempDir()}
	m.Guarded = r.StartSecond(t, n, auth.RegistryConfig())
	m.Flags = []string{"--registry", GuardedHost + "=" + m.Guarded.URL(), "--log-level", "debug"}
	m.Start(t, specs...)
	return m, auth
}

// WithGuardedHost returns the image with the name guarded.test/REPOSITORY, under which clients
// pull it through a mirror.
func WithGuardedHost(img *Image) *Image {
	i := *img
	i.Repo = GuardedHost + "/" + img.Repo
	return &i
}

// LoginDir makes a directory for DOCKER_CONFIG. The configuration in it has a login for host.
func LoginDir(t testing.TB, host, user, password string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	login := base64.StdEncoding.EncodeToString([]byte(user + ":" + password))
	Must(t, os.WriteFile(filepath.Join(dir, "config.json"), fmt.Appendf(nil, `{"auths":{%q:{"auth":%q}}}`, host, login), 0o600))
	return dir
}

// CheckSecrets fails the test if a node has logged a token or the password of User, or has that
// password in a file.
func CheckSecrets(t *testing.T, m *Mesh, auth *TokenServer) {
	t.Helper()
	login := base64.StdEncoding.EncodeToString([]byte(User + ":" + Password))
	secrets := append([]string{Password, login, strings.TrimRight(login, "="), "meshd.", "Bearer ey", "Basic "}, auth.tokens...)
	if len(auth.tokens) == 0 {
		t.Error("no token was given")
	}
	for _, n := range m.Nodes {
		n.CheckSecrets(t, secrets, Password, login)
	}
}

// CheckSecrets fails the test if the node's log contains one of the strings in logged, or if a
// file in its data directory contains one of those in kept. It also fails if the node does not log
// at debug level, because the check would then prove nothing.
func (n *Node) CheckSecrets(t *testing.T, logged []string, kept ...string) {
	t.Helper()
	if !strings.Contains(n.Output(), "request refused") {
		t.Errorf("the log of %s is not at debug level, so this check proves nothing", n.Name)
	}
	for _, s := range logged {
		if i := strings.Index(n.Output(), s); i >= 0 {
			t.Errorf("the log of %s holds a secret (%.12s...): %.300s", n.Name, s, n.Output()[max(0, i-200):])
		}
	}
	// WalkDir fails if a file is renamed meanwhile. That can happen here, because a blob gets its
	// final name only after the client has the last byte.
	n.WaitFor(t, "a moment in which no file is renamed", time.Minute, func() error {
		return filepath.WalkDir(n.Dir, func(path string, e os.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() {
				return err
			}
			data, err := os.ReadFile(path)
			for _, s := range kept {
				if strings.Contains(string(data), s) {
					t.Errorf("%s holds a secret", path)
				}
			}
			return err
		})
	})
}

// LibraryImage gets the manifest of an image with the library go-containerregistry. The library
// fetches configuration and layers only when the caller reads them.
func LibraryImage(mirror string, img *Image, auth authn.Authenticator) (v1.Image, error) {
	ref, err := name.NewTag(mirror+"/"+img.Repo+":"+img.Tag, name.Insecure)
	if err != nil {
		return nil, err
	}
	return remote.Image(ref, remote.WithAuth(auth), remote.WithTransport(HTTPClient.Transport))
}

// LibraryPull pulls the manifest and the layers of an image with the library go-containerregistry,
// which checks every digest while it reads.
func LibraryPull(mirror string, img *Image, auth authn.Authenticator) error {
	got, err := LibraryImage(mirror, img, auth)
	if err != nil {
		return err
	}
	layers, err := got.Layers()
	if err != nil {
		return err
	}
	for _, l := range layers {
		r, err := l.Compressed()
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, r)
		r.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// Names under which nodes know the registries of tests, with the login that each registry wants.
const (
	OpenHost    = "open.test"    // none
	BasicHost   = "basic.test"   // user name and password
	GuardedHost = "guarded.test" // a token
)
