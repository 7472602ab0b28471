package origin

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
)

// Direct sends requests to the configured address of the registry and adds nothing to them.
func TestDirect(t *testing.T) {
	f := newMemNetwork(t)
	f.serve("https://harbor.example:8443", "127.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Www-Authenticate", `Bearer realm="https://harbor.example/token"`)
		w.Header().Set("Location", "/hub/v2/a/blobs/uploads/c%2Fd?state=e%2Ff")
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprintf(w, "%s %s %q", r.Method, r.RequestURI, r.Header.Get("Authorization"))
	})
	c := f.client(Config{Registries: []Registry{{Host: "harbor.example", URL: "https://harbor.example:8443/hub", Insecure: true}}})
	base, rt, err := c.Direct("harbor.example")
	if err != nil {
		t.Fatal(err)
	}
	if base.String() != "https://harbor.example:8443" {
		t.Errorf("address %s", base)
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, base.String()+"/v2/a/blobs/uploads/a%2Fb", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := rt.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); string(body) != `POST /hub/v2/a/blobs/uploads/a%2Fb ""` || resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("got %s %q", resp.Status, body)
	}
	if got := resp.Header.Get("Location"); got != "/v2/a/blobs/uploads/c%2Fd?state=e%2Ff" {
		t.Errorf("Location %s", got)
	}

	elsewhere, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://other.example/", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := rt.RoundTrip(elsewhere); !errors.Is(err, ErrRefused) { //nolint:bodyclose // there is no response
		t.Errorf("another host: %v", err)
	}
	if _, _, err := c.Direct("not a host"); !errors.Is(err, ErrReference) {
		t.Errorf("an invalid name: %v", err)
	}
}
