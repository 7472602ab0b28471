package origin

import (
	"cmp"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

func TestPullsAskTheMirrorsOfTheHost(t *testing.T) {
	const two = "[host.'m2.test']\n[host.'m1.test']\n"
	for _, row := range []struct {
		name, hosts string
		folder      string
		status      int // of both mirrors
		registry    Registry
		method      string
		asked       string
		problem     bool
	}{
		{name: "the first one delivers", hosts: two, status: 200, asked: "m2.test"},
		{name: "only the registry gets the login", hosts: two, status: 404, asked: "m2.test, m1.test, hub.test Bearer x"},
		{name: "they want a login", hosts: two, status: 401, asked: "m2.test, m1.test, hub.test Bearer x", problem: true},
		{name: "not trusted with tags", hosts: "[host.'m1.test']\ncapabilities = ['pull']", status: 200, asked: "hub.test Bearer x"},
		{name: "a server replaces the registry", hosts: "server = 'm1.test'", status: 403, asked: "m1.test"},
		{name: "the server of all registries lacks it", hosts: "server = 'm1.test'", folder: "_default", status: 404, asked: "m1.test, hub.test Bearer x"},
		{name: "that server has it", hosts: "server = 'm2.test'", folder: "_default", status: 200, asked: "m2.test"},
		{name: "that server is Docker Hub", hosts: "server = 'https://registry-1.docker.io'", folder: "_default", asked: "hub.test Bearer x"},
		{name: "the registry as server", hosts: "server = 'hub.test'", asked: "hub.test Bearer x"},
		{name: "a push", hosts: two, status: 200, method: http.MethodPut, asked: "hub.test Bearer x"},
		{name: "the operator's address", hosts: two, status: 200, registry: Registry{URL: "https://a.test"}, asked: "a.test Bearer x"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newMemNetwork(t)
			h := newHub(t, f)
			f.serve("https://hub.test", "10.0.0.9", func(_ http.ResponseWriter, r *http.Request) {
				h.mu.Lock()
				defer h.mu.Unlock()
				h.asked = append(h.asked, "hub.test "+r.Header.Get("Authorization"))
			})
			h.status["m1.test"], h.status["m2.test"] = row.status, row.status
			mirrors := hostmirrors.ParseHosts(row.folder, []byte(row.hosts))
			for i := range mirrors {
				mirrors[i].CA = caFile(t)
			}
			h.client = f.client(Config{Registries: named("hub.test", row.registry), HostMirrors: func(string, hostmirrors.Runtime) []hostmirrors.Mirror { return mirrors }})
			if said, asked := h.ask(t.Context(), cmp.Or(row.method, http.MethodGet), "Bearer x"); strings.Join(asked, ", ") != row.asked {
				t.Errorf("%s: asked %q, want %q: %s", row.name, asked, row.asked, said)
			}
			for _, m := range h.client.HostMirrors() {
				if (m.Err != nil) != row.problem {
					t.Errorf("%s: %+v", row.name, m)
				}
			}
		})
	}
}

func TestPullsWaitLongOnlyOnceForADeadMirrorOfTheHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		h := newHub(t, f)
		h.status["m1.test"] = 0
		mirrors := hostmirrors.ParseHosts("", []byte("[host.'m1.test']\n[host.'m2.test']\n"))
		for i := range mirrors {
			mirrors[i].CA = caFile(t)
		}
		h.client = f.client(Config{HostMirrors: func(string, hostmirrors.Runtime) []hostmirrors.Mirror { return mirrors }})
		for _, most := range []time.Duration{silentMirrorCost, downCheckInterval, downCheckInterval} {
			began := time.Now()
			if said, _ := h.ask(t.Context(), http.MethodGet, ""); !strings.Contains(said, " of m2.test") || time.Since(began) > most {
				t.Errorf("after %v, want at most %v: %s", time.Since(began), most, said)
			}
			time.Sleep(2 * downTime)
		}
		if m := h.client.HostMirrors()[0]; m.Err == nil {
			t.Errorf("%s has no problem", m.URL)
		}
	})
}
