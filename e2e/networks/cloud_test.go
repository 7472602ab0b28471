//go:build linux

package networks

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	seedIP   = "10.9.0.1"
	listMain = "--registry=main.test=https://main.test"
)

// cloud is a lab whose registry is also at https://main.test and https://other.test. There it wants
// tokens of auth.test, for repositories below private/ those of a user. It redirects requests for the
// blobs of repositories named */stored to storage.test, and for */moved also those for manifests.
type cloud struct {
	*lab
	away atomic.Bool // it answers 503
	seen sync.Map    // the names that it was asked by, and "USER@IP" of those who have read blobs

	beforeBlob atomic.Pointer[func()] // if set, it is called before each blob is sent
}

func newCloud(l *lab) *cloud {
	c := &cloud{lab: l}
	names := []string{"main.test", "other.test", "auth.test", "storage.test"}
	l.setNames(registryIP + " " + strings.Join(names, " ") + "\n")
	ca, cert, key := harness.NewCertificate(l.t, l.t.TempDir(), registryIP, names...)
	l.env = []string{"SSL_CERT_FILE=" + ca}
	var listener net.Listener
	harness.Must(l.t, l.switches.Do(func() (err error) {
		listener, err = net.Listen("tcp", registryIP+":443")
		return err
	}))
	server := &http.Server{Handler: c, ReadHeaderTimeout: patience, ErrorLog: log.New(io.Discard, "", 0)}
	go server.ServeTLS(listener, cert, key) //nolint:errcheck // it is closed
	l.t.Cleanup(func() { server.Close() })
	return c
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.seen.Store(r.Host, true)
	user, hasToken := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	switch {
	case c.away.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.Host == "auth.test":
		user, password, login := r.BasicAuth()
		if login && password != harness.Password {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"token":%q}`, cmp.Or(user, "anonymous"))
	case r.Host == "storage.test":
		c.registry.ServeHTTP(w, r)
	case !hasToken, user == "anonymous" && strings.HasPrefix(r.URL.Path, "/v2/private/"):
		w.Header().Set("WWW-Authenticate", `Bearer realm="https://auth.test/token",service="cloud"`)
		w.WriteHeader(http.StatusUnauthorized)
	case strings.Contains(r.URL.Path, "/stored/blobs/"), strings.Contains(r.URL.Path, "/moved/"):
		http.Redirect(w, r, "https://storage.test"+r.URL.Path, http.StatusTemporaryRedirect)
	default:
		if ip, _, _ := net.SplitHostPort(r.RemoteAddr); r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
			c.seen.Store(user+"@"+ip, true)
			if hook := c.beforeBlob.Load(); hook != nil {
				(*hook)()
			}
		}
		c.registry.ServeHTTP(w, r)
	}
}

func (c *cloud) hasSeen(what string) bool {
	_, ok := c.seen.Load(what)
	return ok
}

// push makes a new image. repo begins with the registry.
func (c *cloud) push(repo string) *harness.Image {
	c.images++
	content, img := harness.NewImage(c.t, repo, int64(c.images), layerSize, layerSize/8)
	_, path, _ := strings.Cut(repo, "/")
	tag, err := name.NewTag(registryAddr+"/"+path, name.Insecure)
	harness.Must(c.t, err)
	harness.Must(c.t, remote.Write(tag, content, remote.WithTransport(c.switches.http.Transport)))
	return img
}

// seedLogin returns the flag that gives a node the login of the user "seed" at main.test.
func (c *cloud) seedLogin(password string) string {
	file := filepath.Join(c.t.TempDir(), "login")
	harness.Must(c.t, os.WriteFile(file, []byte("seed:"+password), 0o600))
	return listMain + ",credentials=" + file
}

// worker is a host with a containerd, which pulls through meshd only.
type worker struct {
	*host
	containerd *harness.Containerd
}

// worker adds a host that has no setting for the cloud, and waits until it is connected to the seed.
func (c *cloud) worker(i int, seed *host, flags ...string) worker {
	w := worker{host: c.host(fmt.Sprint("worker", i), fmt.Sprint("10.9.0.", 10+i)).join(flags...)}
	harness.Must(c.t, w.Do(func() error {
		w.containerd = harness.StartCRI(c.t, "127.0.0.1:65001")
		return nil
	}))
	waitConnected(seed, w.host)
	return w
}

// criPull pulls as a kubelet does. login is empty, or user and password.
func (w worker) criPull(image string, login ...string) error {
	_, err := harness.Run(harness.Tool(w.lab.t, "./cripull"), append([]string{w.containerd.Socket(), image}, login...)...)
	return err
}

// mustPull pulls images with a pull secret, and returns their size.
func (w worker) mustPull(images ...*harness.Image) (size int64) {
	w.lab.t.Helper()
	for _, img := range images {
		harness.Must(w.lab.t, w.criPull(img.Repo, harness.User, harness.Password))
		size += img.Size
	}
	return size
}

// mustBeRefused checks that an image is not to be had without a login, nor with a wrong one.
func (w worker) mustBeRefused(img *harness.Image) {
	w.lab.t.Helper()
	if w.criPull(img.Repo) == nil || w.criPull(img.Repo, harness.User, "wrong") == nil {
		w.lab.t.Errorf("%s has got %s without a valid login", w.name, img.Repo)
	}
	registry, path, _ := strings.Cut(img.Repo, "/")
	for _, b := range img.Blobs() {
		resp, err := w.http.Get(fmt.Sprintf("http://127.0.0.1:65001/v2/%s/blobs/%s?ns=%s", path, b.Digest, registry))
		harness.Must(w.lab.t, err)
		if resp.Body.Close(); resp.StatusCode == http.StatusOK {
			w.lab.t.Errorf("%s has got a blob of %s without a login", w.name, img.Repo)
		}
	}
}

func (h *host) leave() { harness.Must(h.lab.t, h.process.Terminate(h.lab.t, patience)) }
