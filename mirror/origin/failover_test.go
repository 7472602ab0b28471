package origin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// hub is a registry with two mirrors and two addresses of its own, all of which record their
// requests.
type hub struct {
	client *Client

	mu     sync.Mutex
	status map[string]int // what each host answers; 0: it never answers
	asked  []string       // "HOST AUTHORIZATION" of each request
}

func newHub(t *testing.T, f *memNetwork) *hub {
	h := &hub{status: map[string]int{}}
	for i, host := range []string{"m1.test", "m2.test", "a.test", "b.test"} {
		h.status[host] = http.StatusOK
		f.serve("https://"+host, fmt.Sprintf("10.0.0.%d", i+1), func(w http.ResponseWriter, r *http.Request) {
			h.mu.Lock()
			status := h.status[host]
			if r.URL.Path != "/v2/" {
				h.asked = append(h.asked, strings.TrimSpace(host+" "+r.Header.Get("Authorization")))
			}
			h.mu.Unlock()
			if status == 0 {
				<-r.Context().Done()
				return
			}
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"path": "%s of %s"}`, r.URL.Path, host)
		})
	}
	h.client = f.client(Config{Registries: []Registry{{
		Host: "hub.test",
		URL:  "https://a.test", URLs: []string{"https://b.test/sub"}, Mirrors: []string{"https://m1.test", "https://m2.test/cache/"},
	}}})
	return h
}

// ask sends one request. It returns the answer or error as text, and the hosts that got the
// request.
func (h *hub) ask(ctx context.Context, method, authorization string) (string, []string) {
	var body io.Reader
	if method != http.MethodGet {
		body = strings.NewReader("{}")
	}
	resp, err := h.client.Do(ctx, Request{Ref: oci.Ref{Registry: "hub.test", Repository: "x"}, Method: method, Path: "manifests/v1", Authorization: authorization, Body: body, Runtime: hostmirrors.Containerd})
	said := ""
	if err != nil {
		said = err.Error()
	} else {
		data, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		said = string(data)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	asked := h.asked
	h.asked = nil
	return said, asked
}

func TestFailover(t *testing.T) {
	for _, row := range []struct {
		name   string
		status map[string]int
		method string
		said   string
		asked  []string
	}{
		{"a mirror has it", nil, "GET", "/v2/x/manifests/v1 of m1.test", []string{"m1.test"}},
		{"a mirror does not have it", map[string]int{"m1.test": 404}, "GET", "/cache/v2/x/manifests/v1 of m2.test", []string{"m1.test", "m2.test"}},
		{"mirrors refuse, the registry gets the credentials", map[string]int{"m1.test": 401, "m2.test": 403}, "GET", "/v2/x/manifests/v1 of a.test", []string{"m1.test", "m2.test", "a.test Bearer eDp5"}},
		{"the 404 of the registry is final", map[string]int{"m1.test": 404, "m2.test": 404, "a.test": 404}, "GET", "origin hub.test: GET https://a.test/v2/x/manifests/v1: 404", []string{"m1.test", "m2.test", "a.test Bearer eDp5"}},
		{"an address is broken", map[string]int{"m1.test": 503, "m2.test": 500, "a.test": 502}, "GET", "/sub/v2/x/manifests/v1 of b.test", []string{"m1.test", "m2.test", "a.test Bearer eDp5", "b.test Bearer eDp5"}},
		{"a push goes to the registry only", nil, "PUT", "/v2/x/manifests/v1 of a.test", []string{"a.test Bearer eDp5"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			h := newHub(t, newMemNetwork(t))
			for host, status := range row.status {
				h.status[host] = status
			}
			said, asked := h.ask(t.Context(), row.method, "Bearer eDp5")
			if !strings.Contains(said, row.said) || !reflect.DeepEqual(asked, row.asked) {
				t.Errorf("%q from %q,\nwant %q from %q", said, asked, row.said, row.asked)
			}
		})
	}
}

// An address that does not answer delays only one request. For half a minute after that it is
// tried last.
func TestFailoverAvoidsFailedAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHub(t, newMemNetwork(t))
		h.status["m1.test"], h.status["m2.test"], h.status["a.test"] = 0, 404, 0
		start := time.Now()
		said, asked := h.ask(t.Context(), "GET", "")
		if want := []string{"m1.test", "m2.test", "a.test", "b.test"}; !reflect.DeepEqual(asked, want) || !strings.Contains(said, "of b.test") {
			t.Errorf("%q from %q", said, asked)
		}
		if took := time.Since(start); took != silentMirrorCost+headerTimeout/failoverShare {
			t.Errorf("a mirror and an address that hang cost %v", took)
		}
		if said, asked := h.ask(t.Context(), "GET", ""); !reflect.DeepEqual(asked, []string{"m2.test", "b.test"}) {
			t.Errorf("right after: %q from %q", said, asked)
		}
		h.status["m1.test"] = http.StatusOK
		time.Sleep(downTime)
		if said, asked := h.ask(t.Context(), "GET", ""); !reflect.DeepEqual(asked, []string{"m1.test"}) {
			t.Errorf("half a minute later: %q from %q", said, asked)
		}
	})
}

// A repository at its limit does not keep others from the same mirror.
func TestFailoverAfterLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHub(t, newMemNetwork(t))
		h.status["m1.test"], h.status["m2.test"] = http.StatusTooManyRequests, http.StatusNotFound
		if said, asked := h.ask(t.Context(), "GET", ""); !reflect.DeepEqual(asked, []string{"m1.test", "m2.test", "a.test"}) {
			t.Errorf("%q from %q", said, asked)
		}
		h.status["m1.test"] = http.StatusOK
		if said, asked := h.ask(t.Context(), "GET", ""); !reflect.DeepEqual(asked, []string{"m1.test"}) {
			t.Errorf("right after: %q from %q", said, asked)
		}
	})
}

// If the caller gives up a request, its address does not count as failed.
func TestFailoverIgnoresCancelledRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHub(t, newMemNetwork(t))
		h.status["m1.test"] = 0
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, asked := h.ask(ctx, "GET", ""); !reflect.DeepEqual(asked, []string{"m1.test"}) {
			t.Errorf("asked %q", asked)
		}
		if h.client.configured["hub.test"].addresses[0].state.lastProblem() != nil {
			t.Error("the mirror counts as down")
		}
		if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			t.Error("the context has not ended")
		}
		time.Sleep(time.Minute) // the probe ends
	})
}
