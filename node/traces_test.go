package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/random"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/config"
)

// span is a span as a collector gets it.
type span struct {
	*otlp.Span
	zone string // of the node that sent it
}

// traceCollector is an OpenTelemetry collector that keeps all spans.
type traceCollector struct {
	t     *testing.T
	mu    sync.Mutex
	spans []span
}

func (c *traceCollector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var q collector.ExportTraceServiceRequest
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = proto.Unmarshal(body, &q)
	}
	if err != nil || r.URL.Path != "/v1/traces" {
		c.t.Errorf("%s: %v", r.URL.Path, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, from := range q.ResourceSpans {
		zone := ""
		for _, a := range from.Resource.Attributes {
			if a.Key == "meshd.zone" {
				zone = a.Value.GetStringValue()
			}
		}
		for _, scope := range from.ScopeSpans {
			for _, s := range scope.Spans {
				c.spans = append(c.spans, span{s, zone})
			}
		}
	}
}

// paths returns for each span its name and those of its parents, the root first, each with the zone of
// its node.
func (c *traceCollector) paths() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	byID := make(map[string]span)
	for _, s := range c.spans {
		byID[string(s.SpanId)] = s
	}
	var out []string
	for _, s := range c.spans {
		path := s.zone + ": " + s.Name
		for len(s.ParentSpanId) > 0 {
			parent, known := byID[string(s.ParentSpanId)]
			if !known {
				path = "unknown parent > " + path
				break
			}
			s = parent
			path = s.zone + ": " + s.Name + " > " + path
		}
		out = append(out, path)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// A pull is one trace: the node that the client asks, the node that imports into its zone, and the
// seed that reads from the registry send spans that name each other as parents. They have no names of
// images.
func TestPullIsOneTrace(t *testing.T) {
	c := &traceCollector{t: t}
	server := httptest.NewServer(c)
	defer server.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "100") // send every 100 ms

	reg := origintest.Start(t)
	img, err := random.Image(1<<20, 5)
	if err != nil {
		t.Fatal(err)
	}
	reg.PushImage(t, "team/app", "release-7", img)
	manifest, err := img.Manifest()
	if err != nil {
		t.Fatal(err)
	}

	key := newKey(t)
	config := func(zone string, seed bool) config.Config {
		c := testConfig(t, key)
		c.Zone, c.Seed = zone, seed
		c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
		return c
	}
	seed := launch(t, config("east", true), nil)
	client := config("west", false)
	client.P2P.Bootstrap = []string{seed.peerAddr(t)}
	puller := launch(t, client, nil)
	eventually(t, "the nodes to connect", func() bool { return puller.zones() == "map[east:1]" && seed.zones() == "map[west:1]" })

	pull := func(path string) {
		t.Helper()
		if status, body := get(t, puller.mirrorURL("/v2/team/app/"+path+"?ns=registry.test")); status != http.StatusOK {
			t.Fatalf("%s: %d %s", path, status, body)
		}
	}
	pull("manifests/release-7")
	for _, l := range manifest.Layers {
		pull("blobs/" + l.Digest.String())
		if puller.blobs.exchange.Status().BytesIn.OtherZone > 0 {
			break // else the seed was too busy to answer, and the node read the registry itself
		}
	}

	const blob = "west: pull > west: GET blob"
	const served = blob + " > west: fetch blob > west: import into the zone > east: serve pieces"
	wanted := []string{
		"west: pull > west: GET manifest > west: ask registry",
		blob + " > west: wait for first byte",
		"west: pull > west: GET manifest > west: fetch blob > west: find members",
		blob + " > west: fetch blob > west: verify",
		served + " > east: fetch blob > east: read from registry",
	}
	puller.traces.Close() // ends the spans that would wait for more requests
	seed.traces.Close()
	var paths []string
	defer func() {
		if t.Failed() {
			t.Logf("spans:\n%s", strings.Join(paths, "\n"))
		}
	}()
	eventually(t, "all spans, with their parents", func() bool {
		paths = c.paths()
		stray := func(p string) bool { return p != "west: pull" && !strings.HasPrefix(p, "west: pull > ") }
		missing := func(p string) bool { return !slices.Contains(paths, p) }
		return !slices.ContainsFunc(paths, stray) && !slices.ContainsFunc(wanted, missing)
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.spans {
		if string(s.TraceId) != string(c.spans[0].TraceId) {
			t.Errorf("%s is in another trace than %s", s.Name, c.spans[0].Name)
		}
		for _, secret := range []string{"team", "release-7", "registry.test", "127.0.0.1"} {
			if all := s.String(); strings.Contains(all, secret) {
				t.Errorf("a span has %s: %s", secret, all)
			}
		}
	}
}
