package outage

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// login is the only one that the registry accepts.
const login = harness.User + ":" + harness.Password

// site is a mesh, and a gate in front of its registry. The gate wants the login for repositories
// below private/, and has bad days. All nodes trust the first one.
type site struct {
	*harness.Mesh
	registry string // its name in images
	trouble  atomic.Pointer[trouble]
	images   int64
}

// trouble returns the status with which the gate answers a request, or 0 for the usual answer.
type trouble func(r *http.Request) int

func always(status int) trouble { return func(*http.Request) int { return status } }

// newSite returns a site without nodes. flags are for all nodes.
func newSite(t *testing.T, flags ...string) *site {
	t.Parallel()
	s := &site{Mesh: harness.PrepareMesh(t, flags...), registry: harness.RegistryHost}
	s.set(always(0))
	to, err := url.Parse(s.Origin)
	harness.Must(t, err)
	registry := httputil.NewSingleHostReverseProxy(to)
	gate := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch status := (*s.trouble.Load())(r); {
		case status != 0:
			w.WriteHeader(status)
		case strings.HasPrefix(r.URL.Path, "/v2/private/") && !loggedIn(r):
			w.Header().Set("Www-Authenticate", `Basic realm="gate"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			registry.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(gate.Close)
	s.Origin = gate.URL
	return s
}

func loggedIn(r *http.Request) bool {
	user, password, _ := r.BasicAuth()
	return user+":"+password == login
}

func (s *site) set(how trouble) { s.trouble.Store(&how) }

// push pushes a new image.
func (s *site) push(t *testing.T, repository string) *harness.Image {
	s.images++
	img := s.Registry.PushImage(t, repository, s.images, 100<<10, 10<<10)
	img.Repo = s.registry + "/" + repository
	return img
}

// join starts one more node.
func (s *site) join(t *testing.T) *harness.Node {
	i := len(s.Nodes) + 1
	n := &harness.Node{Mesh: s.Mesh, Host: s.Net.Host(i), Zone: "one", Dir: filepath.Join(s.Dir, fmt.Sprint("node-", i))}
	s.Nodes = append(s.Nodes, n)
	n.Start(t)
	return n
}

// pull has a new containerd pull an image through a node, with a login unless that is "".
func pull(t *testing.T, n *harness.Node, img *harness.Image, login string) error {
	t.Helper()
	var args []string
	if login != "" {
		args = []string{"--user", login}
	}
	return harness.StartContainerd(t).Pull(t, img, n.Mirror(), "", args...)
}

// run runs a command at a node.
func run(t *testing.T, n *harness.Node, args ...string) {
	t.Helper()
	_, err := n.Run(t, args...)
	harness.Must(t, err)
}

func nameOf(img *harness.Image) string { return img.Repo + ":" + img.Tag }

// waitUntilListed waits until a node knows an image by its tag.
func waitUntilListed(t *testing.T, n *harness.Node, img *harness.Image) {
	t.Helper()
	n.WaitFor(t, "the tag in its cache", time.Minute, func() error {
		out, err := n.Run(t, "cache", "ls")
		if err == nil && !strings.Contains(out, nameOf(img)) {
			err = errors.New(out)
		}
		return err
	})
}

// answers returns a check that a node answers a GET below /v2/ with a status.
func answers(n *harness.Node, path string, want int) func() error {
	return func() error {
		status, _, body, err := harness.RawGet(n.Mirror(), "/v2/"+path)
		if err == nil && status != want {
			err = fmt.Errorf("%s, %s: status %d, want %d: %.300s", n.Name, path, status, want, body)
		}
		return err
	}
}

var seed, host = harness.SeedIn("one"), harness.NodeIn("one")
