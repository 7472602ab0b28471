//go:build linux

package hosts

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Setup and doctor let the clients pull made-up images. This file looks for the traces of such
// checks: in the client, in the node and at the registry.

const madeUpName = "meshd-check-"

// madeUpRequest is a request for a made-up image, or for its token, that has left a host.
type madeUpRequest struct {
	server, line string
	hasPassword  bool // the user's
}

// madeUpRequests records such requests.
type madeUpRequests struct {
	mu  sync.Mutex // guards all
	all []madeUpRequest
}

func (m *madeUpRequests) watch(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var form []byte
		if req.Method == http.MethodPost { // OAuth has the scope and the password in the body
			form, _ = io.ReadAll(req.Body)
			req.Body = io.NopCloser(bytes.NewReader(form))
		}
		line := fmt.Sprintf("%s %s %s", req.Method, req.URL, form)
		if strings.Contains(line, madeUpName) {
			_, password, _ := req.BasicAuth()
			m.mu.Lock()
			m.all = append(m.all, madeUpRequest{req.Host, line, strings.Contains(password+line, harness.Password)})
			m.mu.Unlock()
		}
		next.ServeHTTP(w, req)
	})
}

func (m *madeUpRequests) list() []madeUpRequest {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.all)
}

// registryAt returns the registry for which a server of the site responds.
func (h host) registryAt(server string) string {
	isCache := strings.HasPrefix(server, cacheWithTLS)
	if strings.HasSuffix(server, hub) || isCache && h.egress == hubCache {
		return hub
	}
	return h.registry
}

// askDoctor returns the routes of the first host. It checks that doctor leaves no trace.
func (s *story) askDoctor() map[string]route {
	images := s.a.runtime.images()
	statistics := s.statistics()
	earlier := len(s.registry.madeUp.list())
	began := time.Now().Truncate(time.Millisecond) // as the node does

	rows := s.a.doctor()

	s.checkSame("the client's images", images, s.a.runtime.images())
	s.checkSame("the node's statistics", statistics, s.statistics())
	for _, pull := range s.a.pastPulls() {
		if !pull.Started.Before(began) {
			s.fault("doctor adds to the node's pulls: %+v", pull)
		}
	}
	for _, req := range s.registry.madeUp.list()[earlier:] {
		registry := s.host.registryAt(req.server)
		missesMesh := func(r route) bool { return r.Registry == registry && !r.Public }
		if !slices.ContainsFunc(rows, missesMesh) {
			s.fault("all rows of %s say mesh, but doctor causes the request %+v", registry, req)
		}
	}
	return s.host.routesIn(rows)
}

// checkNothingIsLeft checks what has to hold after all checks of setup and doctor.
func (s *story) checkNothingIsLeft() {
	for _, req := range s.registry.madeUp.list() {
		if req.hasPassword {
			s.fault("the user's password reaches the registry with the request %+v", req)
		}
	}
	for _, m := range []*machine{s.a, s.b} {
		names := m.runtime.images()
		for _, pull := range m.pastPulls() {
			names = append(names, pull.Image)
		}
		for _, name := range names {
			if strings.Contains(name, madeUpName) {
				s.fault("a check has left %q on %s", name, m.ip)
			}
		}
		if s.host.sudo && m.ranAsRoot() != "" {
			s.fault("root has run ann's programs:\n%s", m.ranAsRoot())
		}
	}
}

var (
	// trafficMetrics has the metrics of clients, and the counters of /v1/status.
	trafficMetrics = regexp.MustCompile(`(?m)^meshd_(client_|pulls|bytes_|origin_|duplicate_|streamed_|` +
		`prefetched_|store_blobs|mirror_(requests|failures|tokens|grant_hits)_).*`)
	endedPulls = regexp.MustCompile(`^meshd_client_pulls_`)
)

// statistics returns what the first host's node has counted of its clients' pulls.
func (s *story) statistics() []string {
	metrics := trafficMetrics.FindAllString(s.a.askNode("/metrics"), -1)
	if s.stage == afterSetup { // the node has not had a pull yet
		return metrics
	}
	// The node counts an earlier pull as ended at any time, when it has been idle for a while.
	return slices.DeleteFunc(metrics, endedPulls.MatchString)
}

// pastPull is a pull that a node lists. A refused one appears there only after some seconds.
type pastPull struct {
	Image   string
	Started time.Time
}

func (m *machine) pastPulls() (all []pastPull) {
	harness.Must(m.t, json.Unmarshal([]byte(m.askNode("/v1/pulls/past")), &all))
	return all
}
