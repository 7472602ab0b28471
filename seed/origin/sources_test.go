package origin

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/meshd-project/meshd/internal/hostmirrors"
)

// mirrored is the registry reg.test with the mirrors m1.test and m2.test.
type mirrored struct {
	client *Client

	mu    sync.Mutex
	asked []string // the host of each request, except those for /v2/
}

// withBothKindsOfMirrors runs a test with mirrors of the host, and with mirrors of the configuration.
// A host without a handler is down.
func withBothKindsOfMirrors(t *testing.T, handlers map[string]http.HandlerFunc, test func(*testing.T, *mirrored)) {
	for _, kind := range []string{"of the host", "configured"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, w := newMemNetwork(t), new(mirrored)
				for name, ip := range map[string]string{"m1": "10.0.0.1", "m2": "10.0.0.2", "reg": "10.0.0.3"} {
					f.serve("https://"+name+".test", ip, w.record(name, handlers[name]))
				}
				cfg := Config{Registries: named("reg.test", Registry{Mirrors: []string{"https://m1.test", "https://m2.test"}})}
				if kind == "of the host" {
					mirrors := hostmirrors.ParseHosts("", []byte("[host.'m1.test']\n[host.'m2.test']\n"))
					mirrors[0].CA, mirrors[1].CA = caFile(t), caFile(t)
					cfg = Config{Registries: named("reg.test", Registry{}), HostMirrors: func(string) []hostmirrors.Mirror { return mirrors }}
				}
				w.client = f.client(cfg)
				test(t, w)
			})
		})
	}
}

func (w *mirrored) record(name string, h http.HandlerFunc) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/" {
			w.mu.Lock()
			w.asked = append(w.asked, name)
			w.mu.Unlock()
		}
		switch {
		case h == nil:
			<-r.Context().Done()
		case r.URL.Path != "/v2/":
			h(rw, r)
		}
	}
}

// takeAsked returns who was asked since the last call.
func (w *mirrored) takeAsked() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	asked := strings.Join(w.asked, " ")
	w.asked = nil
	return asked
}

func TestBlobSaysWhetherAMirrorSendsIt(t *testing.T) {
	for _, row := range []struct {
		name          string
		m1, reg       http.HandlerFunc
		registryFirst bool
		asked         string
		fromMirror    bool
	}{
		{"a mirror has it", serveBlob, serveBlob, false, "m1", true},
		{"no mirror has it", http.NotFound, serveBlob, false, "m1 m2 reg", false},
		{"the registry first", serveBlob, serveBlob, true, "reg", false},
		{"the registry first, which lacks it", serveBlob, http.NotFound, true, "reg m1", true},
		{"the registry first, which is down", serveBlob, nil, true, "reg m1", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			withBothKindsOfMirrors(t, map[string]http.HandlerFunc{"m1": row.m1, "m2": http.NotFound, "reg": row.reg}, func(t *testing.T, w *mirrored) {
				r := wholeBlob()
				r.RegistryFirst = row.registryFirst
				b, err := w.client.Blob(t.Context(), r)
				if err != nil {
					t.Fatal(err)
				}
				defer b.Close()
				if _, err := io.Copy(io.Discard, b); err != nil {
					t.Fatal(err)
				}
				if asked := w.takeAsked(); asked != row.asked || b.FromMirror != row.fromMirror {
					t.Errorf("asked %q, from a mirror: %v; want %q, %v", asked, b.FromMirror, row.asked, row.fromMirror)
				}
			})
		})
	}
}
