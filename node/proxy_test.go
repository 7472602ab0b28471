package node

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/proxy"
)

// The proxy connects to this machine only if a rule names the host, and never to the ports of the
// node.
func TestProxyRefusesThisMachine(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "hello") }))
	defer server.Close()
	host := strings.TrimPrefix(server.URL, "http://")
	_, port, err := net.SplitHostPort(host)
	if err != nil {
		t.Fatal(err)
	}
	c := testConfig(t, "")
	for _, s := range []string{host + "=direct", "/localhost:.*/=direct", "/127\\.0\\.0\\.1:.*/=direct", "127.0.0.1=direct"} {
		var r proxy.Rule
		if err := r.UnmarshalText([]byte(s)); err != nil {
			t.Fatal(err)
		}
		c.Proxy.Rules = append(c.Proxy.Rules, r)
	}
	n := launch(t, c, nil)
	proxy, err := url.Parse("http://" + n.listeners.mirror.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	tr := &http.Transport{Proxy: http.ProxyURL(proxy)}
	defer tr.CloseIdleConnections()
	_, p2p, _ := strings.Cut(n.mesh.host.Network().ListenAddresses()[0].String(), "/tcp/")
	for _, row := range []struct{ name, url, want string }{
		{"host named in a rule", server.URL, "hello"},
		{"host matched by a pattern", "http://localhost:" + port, "is a loopback address"},
		{"admin port", "http://" + n.listeners.admin.Addr().String() + "/v1/status", "is this node itself"},
		{"mirror port", "http://" + n.listeners.mirror.Addr().String(), "is this node itself"},
		{"data port by host name", "http://localhost:" + n.listeners.data.Addr().String()[len("127.0.0.1:"):], "is this node itself"},
		{"p2p port", "http://127.0.0.1:" + p2p, "is this node itself"},
	} {
		resp, err := (&http.Client{Transport: tr}).Get(row.url)
		if err != nil {
			t.Errorf("%s: %v", row.name, err)
			continue
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !strings.Contains(string(body), row.want) {
			t.Errorf("%s: got %q, %v; want %q", row.name, body, err, row.want)
		}
	}
}
