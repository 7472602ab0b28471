package node

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/random"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/node/config"
)

// pastPulls returns the history of pulls, as everybody on the host sees it.
func (n *testNode) pastPulls(t *testing.T) []history.Pull {
	t.Helper()
	code, body := get(t, n.adminURL("/v1/pulls/past"))
	var list []history.Pull
	if err := json.Unmarshal(body, &list); code != 200 || err != nil {
		t.Fatalf("status %d, %v: %s", code, err, body)
	}
	return list
}

// The history says where the bytes of a pull came from: the registry, the other host, the disk. A
// restart keeps it.
func TestPastPullsNameTheirSources(t *testing.T) {
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	reg := origintest.Start(t)
	key := newKey(t)
	config := func(bootstrap ...string) config.Config {
		c := testConfig(t, key)
		c.Zone, c.P2P.Bootstrap, c.Origin.Registries = "east", bootstrap, []origin.Registry{{Host: "registry.test", URL: reg.URL}}
		return c
	}
	a := launch(t, config(), nil)
	b := launch(t, config(a.peerAddr(t)), nil)
	const size = 3 << 20
	path, _ := pushRandom(t, reg, size, 1)
	for _, n := range []*testNode{a, b, b} {
		if code, body := get(t, n.mirrorURL(path)); code != http.StatusOK || len(body) != size {
			t.Fatalf("status %d, %d bytes", code, len(body))
		}
		eventually(t, "the layer on disk", func() bool {
			return slices.ContainsFunc(n.disk.store.List(), func(i store.Info) bool { return i.Complete && i.Size == size })
		})
	}
	// A node notes a request after its client has got the last byte.
	eventually(t, "all requests in the history", func() bool {
		first, second := a.pastPulls(t), b.pastPulls(t)
		return len(first) > 0 && first[0].Result != history.Running && len(second) > 0 && second[0].Bytes() >= 2*size
	})
	if p := a.pastPulls(t); len(p) != 1 || p[0].BytesIn.Origin != size || p[0].Bytes() != size || p[0].Image != "registry.test/a/b" || p[0].Result != history.Done {
		t.Errorf("from the registry: %+v", p)
	}
	p := b.pastPulls(t)
	if len(p) != 1 || p[0].BytesIn.Zone != size || p[0].BytesIn.Disk != size {
		t.Errorf("from the other host, then from disk: %+v", p)
	}
	for _, w := range p[0].Waited {
		if w.Source == "zone" && w.Host != hostname {
			t.Errorf("waited for %+v, want %s", w, hostname)
		}
	}
	if _, body := get(t, b.adminURL("/v1/pulls/past?limit=0")); string(body) != "[]\n" {
		t.Errorf("with a limit of 0: %s", body)
	}
	if code, _ := get(t, b.adminURL("/v1/pulls/past?limit=-1")); code != http.StatusBadRequest {
		t.Errorf("with a negative limit: status %d", code)
	}
	b.stop()
	again := launch(t, b.cfg, nil)
	eventually(t, "the pull before the restart", func() bool { return len(again.pastPulls(t)) == 1 })
	eventually(t, "the totals before the restart", func() bool {
		h := again.api.Status().History
		return h.Day.Pulled == 2*size && h.Day.Origin == 0
	})
}

// A pull that fails shows at once, with its cause. While nobody knows that everybody may read the
// image, its name needs the token.
func TestFailedPullShowsAtOnce(t *testing.T) {
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: "http://127.0.0.1:1"}} // nobody listens there
	n := launch(t, c, nil)
	if code, body := get(t, n.mirrorURL("/v2/team/secret/manifests/v1?ns=registry.test")); code != http.StatusBadGateway {
		t.Fatalf("status %d: %s", code, body)
	}
	p := n.pastPulls(t)
	if len(p) != 1 || p[0].Result != history.Failed || p[0].Status != http.StatusBadGateway || strings.Contains(p[0].Image+p[0].Cause, "secret") {
		t.Errorf("for everybody: %+v", p)
	}
	named := n.pulled.Since(time.Time{})
	if len(named) != 1 || named[0].Image != "registry.test/team/secret:v1" || !strings.Contains(named[0].Cause, "refused") {
		t.Errorf("with the token: %+v", named)
	}
	if _, text := get(t, n.adminURL("/v1/doctor")); !strings.Contains(string(text), "a pull failed") || strings.Contains(string(text), "secret") {
		t.Errorf("doctor: %s", text)
	}
}

// A registry's 503 reaches the client with its Retry-After. History and metrics blame the registry,
// not the node.
func TestUnavailableRegistryIsNotBlamedOnTheNode(t *testing.T) {
	reg := origintest.Start(t)
	unavailable := func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Retry-After", "120")
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	reg.Intercept(origintest.Manifests, unavailable)
	reg.Intercept(origintest.Blobs, unavailable)
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	n := launch(t, c, nil)
	blob, _ := pushRandom(t, reg, 1000, 1)
	for _, row := range []struct{ kind, path string }{{"manifest", "/v2/a/b/manifests/v1?ns=registry.test"}, {"blob", blob}} {
		kind := row.kind
		resp, err := http.Get(n.mirrorURL(row.path))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") != "120" {
			t.Errorf("%s: %s, %v", kind, resp.Status, resp.Header)
		}
		eventually(t, "the failed "+kind+" in the metrics", func() bool {
			_, metrics := get(t, n.adminURL("/metrics"))
			return strings.Contains(string(metrics), `meshd_client_errors_total{cause="registry",kind="`+kind+`"} 1`)
		})
	}
	eventually(t, "the failed pull in the history", func() bool {
		p := n.pastPulls(t)
		return len(p) > 0 && p[0].Status == http.StatusServiceUnavailable && p[0].Cause == "the registry was unavailable"
	})
}

// A client gets the manifests of two tags, and then their layers.
func TestTwoTagsAreTwoPulls(t *testing.T) {
	t.Parallel()
	reg := origintest.Start(t)
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	n := launch(t, c, nil)
	var manifests, layers []string
	want := make(map[string]int64)
	for tag, size := range map[string]int64{"v1": 100_000, "v2": 200_000} {
		img, err := random.Image(size, 1)
		if err != nil {
			t.Fatal(err)
		}
		reg.PushImage(t, "team/app", tag, img)
		m, err := img.Manifest()
		if err != nil {
			t.Fatal(err)
		}
		manifests, layers = append(manifests, "manifests/"+tag), append(layers, "blobs/"+m.Layers[0].Digest.String())
		want["registry.test/team/app:"+tag] = m.Layers[0].Size
	}
	for _, path := range append(manifests, layers...) {
		if code, body := get(t, n.mirrorURL("/v2/team/app/"+path+"?ns=registry.test")); code != http.StatusOK {
			t.Fatalf("%s: status %d: %s", path, code, body)
		}
	}
	eventually(t, "a pull of each tag, with the bytes of its layer", func() bool {
		got := make(map[string]int64)
		for _, p := range n.pastPulls(t) {
			got[p.Image] = p.Bytes()
		}
		return maps.Equal(got, want)
	})
}
