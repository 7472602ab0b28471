//go:build linux

package runtimes

import (
	"net"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	hubName = "registry-1.docker.io"
	hubIP   = network + ".254"
	hubCA   = "/run/hub-ca.pem"

	// companyRegistry has the same images as the hub, without TLS. Its bytes count as the hub's.
	companyName     = "company.test"
	companyRegistry = companyName + ":5000"
)

// hub is a docker-registry with the name of Docker Hub, and a certificate that the host trusts.
type hub struct {
	*harness.Registry
	server *http.Server

	mu       sync.Mutex               // guards the fields below
	requests []string                 // their URLs
	delays   map[string]time.Duration // by digest
	blocked  []string                 // digests whose GETs hang for meshd
}

func startHub(h *host) *hub {
	t := h.t
	r := &hub{Registry: harness.StartRegistry(t, harness.Network{Prefix: network}), delays: map[string]time.Duration{}}
	companyIP, _, _ := strings.Cut(r.Proxy.Addr, ":")
	h.write("/etc/hosts.new", "127.0.0.1 localhost\n"+hubIP+" "+hubName+"\n"+companyIP+" "+companyName+"\n")
	harness.Must(t, os.Rename("/etc/hosts.new", "/etc/hosts")) // the old one may be a link out of /etc
	ca, cert, key := harness.NewCertificate(t, t.TempDir(), hubIP, hubName)
	harness.Must(t, os.Symlink(ca, hubCA))
	l, err := net.Listen("tcp", hubIP+":443")
	harness.Must(t, err)
	r.server = &http.Server{Handler: r, ReadHeaderTimeout: time.Minute}
	go r.server.ServeTLS(l, cert, key) //nolint:errcheck // it is closed
	t.Cleanup(r.disconnect)
	return r
}

func (r *hub) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	r.requests = append(r.requests, req.URL.String())
	delay := r.delays[path.Base(req.URL.Path)]
	fromMeshd := req.Header.Get("Accept-Encoding") == "identity" // the User-Agent is that of its client
	if fromMeshd && slices.Contains(r.blocked, path.Base(req.URL.Path)) {
		delay = time.Hour
	}
	r.mu.Unlock()
	if req.Method == http.MethodGet {
		select {
		case <-time.After(delay):
		case <-req.Context().Done():
			return
		}
	}
	r.Proxy.ServeHTTP(w, req)
}

// disconnect makes Docker Hub unreachable. companyRegistry stays.
func (r *hub) disconnect() { _ = r.server.Close() }

// beginOutage makes the registry respond to all requests with 503.
func (r *hub) beginOutage() {
	r.Proxy.SetBehaviour(harness.Behaviour{Status: http.StatusServiceUnavailable})
}

// delay holds back the headers of the response to each GET of a blob.
func (r *hub) delay(digest string, d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delays[digest] = d
}

// blockMeshd makes meshd's GETs of a blob hang.
func (r *hub) blockMeshd(digest string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocked = append(r.blocked, digest)
}

// requestsWith returns the URLs of all requests so far that contain text.
func (r *hub) requestsWith(text string) (found []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, request := range r.requests {
		if strings.Contains(request, text) {
			found = append(found, request)
		}
	}
	return found
}
