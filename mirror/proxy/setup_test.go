package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/net/http/httpproxy"

	"github.com/meshd-project/meshd/mirror/origin/route"
)

func TestProxiedRegistries(t *testing.T) {
	rule, _ := ParseRule("ruled.test=direct")
	p, err := newPolicy([]Rule{rule}, []Registry{{Name: "listed.test"}})
	if err != nil {
		t.Fatal(err)
	}
	p.proxied = func() []string { return []string{"harbor.test:8443", "docker.io", "ruled.test"} }
	const here, elsewhere = "127.0.0.1:1", "192.0.2.1:1"
	for _, row := range []struct{ name, to, from, want string }{
		{"with a port", "harbor.test:8443", here, "mesh harbor.test:8443"},
		{"another port", "harbor.test:5000", here, "direct "},
		{"Docker Hub", "registry-1.docker.io:443", here, "mesh docker.io"},
		{"docker search", "index.docker.io:443", here, "direct "},
		{"a rule wins", "ruled.test:443", here, "direct "},
		{"the CA is not trusted for it", "listed.test:443", here, "direct "},
		{"other machines lose nothing", "listed.test:443", elsewhere, "mesh listed.test"},
		{"other machines gain no registry", "harbor.test:8443", elsewhere, "refused"},
		{"other machines gain no port", "ruled.test:5000", elsewhere, "refused"},
	} {
		to, _ := parseTarget(row.to, "")
		d, err := p.decide(to, "", row.from)
		got := d.action.String() + " " + d.registry
		if err != nil {
			got = "refused"
		}
		if got != row.want {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}

func TestConnectWithoutTLSReachesTheMirror(t *testing.T) {
	w := newWorld(t, Config{}, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.RawQuery) }, nil, nil)
	_, r, _ := w.connect(t, "harbor.example:443", "GET /v2/a/manifests/latest HTTP/1.0\r\n\r\n")
	if got, _ := io.ReadAll(r); !strings.HasSuffix(string(got), "ns=harbor.example") {
		t.Errorf("got %q", got)
	}
}

type noDNS struct{}

func (noDNS) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	return nil, errors.New("no such host")
}

func TestDirectTrafficContinuesThroughTheCompanysProxy(t *testing.T) {
	company := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "Basic YTpi" {
			w.WriteHeader(http.StatusProxyAuthRequired)
		}
	}))
	defer company.Close()
	onward, err := route.New(httpproxy.Config{HTTPProxy: "a:b@plain.test:1", HTTPSProxy: "a:b@secure.test:1", NoProxy: "inside.test"}, noDNS{})
	if err != nil {
		t.Fatal(err)
	}
	guard := func(bool) route.Control {
		return func(string, string, syscall.RawConn) error { return errors.New("guarded") }
	}
	var dialled []string
	w := newWorld(t, Config{Onward: onward, Guard: guard}, nil, nil, dialTo(company.Listener.Addr(), &dialled))
	for _, row := range [][2]string{{"outside.test:443", " 200 "}, {"inside.test:443", " 200 "}, {"192.0.2.1:443", "guarded"}} {
		if _, _, status := w.connect(t, row[0], ""); !strings.Contains(status, row[1]) {
			t.Errorf("CONNECT %s: %s", row[0], status)
		}
	}
	if resp, _ := get(t, w.client(t, nil), "http://outside.test/"); resp.StatusCode != http.StatusOK {
		t.Errorf("without TLS: %s", resp.Status)
	}
	if want := []string{"secure.test:1 true", "inside.test:443 false", "plain.test:1 true"}; !slices.Equal(dialled, want) {
		t.Errorf("dialled %q, want %q", dialled, want)
	}
}
