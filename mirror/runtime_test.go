package mirror

import (
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// transportFunc implements http.RoundTripper.
type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// restartWith replaces the mirror by one that has the same disk and another way to the registries.
func (w *world) restartWith(t *testing.T, cfg Config, way origin.Config) {
	t.Helper()
	saved := w.Saved()
	_ = w.Close()
	var err error
	if w.client, err = origin.New(way); err != nil {
		t.Fatal(err)
	}
	w.start(cfg)
	w.Restore(saved)
}

func TestMirrorOfTheHostNamesTagsOnlyForItsRuntime(t *testing.T) {
	cfg := Config{TagTTL: time.Hour}
	w, cache := newWorld(t, cfg), &registries{Registry: origintest.New()}
	old := cache.repo("h.example", "app").put("v1", v1.MediaTypeImageManifest, []byte(`{"schemaVersion":2,"n":1}`))
	moved := w.origin.repo("h.example", "app").put("v1", v1.MediaTypeImageManifest, []byte(`{"schemaVersion":2,"n":2}`))
	var away atomic.Bool
	way := origin.Config{
		HostMirrors: func(_ string, runtime names.Runtime) []hostmirrors.Mirror {
			if runtime != hostmirrors.Containerd {
				return nil
			}
			return hostmirrors.ParseHosts("", []byte("[host.'cache.example']"))
		},
		Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
			switch {
			case away.Load():
				return answerTo(nil, &fakeError{status: http.StatusNotImplemented})
			case r.URL.Host == "cache.example":
				r = r.Clone(r.Context())
				r.URL.Host, r.URL.RawQuery = "h.example", ""
				return cache.RoundTrip(r)
			}
			return w.origin.RoundTrip(r)
		}),
	}
	check := func(when string) {
		for _, c := range []struct {
			agent, target string
			want          digest.Digest
		}{
			{"containerd/2", "/v2/app/manifests/v1?ns=h.example", old},
			{"skopeo/1", "/v2/h.example/app/manifests/v1", moved},
			{"docker/29", "/v2/app/manifests/v1?ns=h.example", moved},
		} {
			got := w.do(http.MethodGet, c.target, "User-Agent", c.agent).Header().Get("Docker-Content-Digest")
			if got != c.want.String() && (c.want != old || got != moved.String() || when == "at first") { // the registry's response is right for all
				t.Errorf("%s, %s got %q, want %s", when, c.agent, got, c.want)
			}
		}
	}
	w.restartWith(t, cfg, way)
	check("at first")
	if _, err := w.names.Digest(t.Context(), oci.Image{Ref: oci.Ref{Registry: "h.example", Repository: "app"}, Tag: "v1"}, "", true); err != nil { // the mirror's answer is the youngest
		t.Fatal(err)
	}
	check("within the tag's TTL")
	away.Store(true)
	w.restartWith(t, cfg, way)
	check("in an outage after a restart")
}

// A trusted node knows the tag, but no node has the manifest yet.
func TestSlowLookupIsNoOutage(t *testing.T) {
	const lookup = 1200 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		w, peers := withPeers(t, Config{})
		img := w.addImage(w.origin.repo("h.example", "app"), "v1", 10)
		peers.hang, peers.tags["h.example/app:v1"] = true, toldTag{Digest: img.manifest, At: time.Now()}
		connected := time.Now().Add(lookup)
		w.restartWith(t, Config{Allowed: listsExample}, origin.Config{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
			trace := httptrace.ContextClientTrace(r.Context())
			trace.DNSStart(httptrace.DNSStartInfo{})
			time.AfterFunc(time.Until(connected), trace.TLSHandshakeStart) // a dial outlives its request
			if !sleep.For(r.Context(), time.Until(connected)) {
				return nil, r.Context().Err()
			}
			return w.origin.RoundTrip(r)
		})})
		w.peers = peers
		w.join(nil)
		wantStatus(t, w.do(http.MethodHead, "/v2/app/manifests/v1?ns=h.example"), http.StatusOK)
		if late := time.Since(connected); late != 0 {
			t.Errorf("the response came %v after the connection", late)
		}
	})
}
