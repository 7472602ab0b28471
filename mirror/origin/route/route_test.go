package route

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	stdlog "log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http/httpproxy"
)

func parseURL(t *testing.T, s string) *url.URL {
	t.Helper()
	u, err := url.Parse(s)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func TestFromEnvironment(t *testing.T) {
	const target = "https://r.example/"
	never := func(*url.URL) bool { return false }
	for _, tt := range []struct {
		name, https, no string
		ignore          func(*url.URL) bool
		want            string // host of the proxy
		err             bool
	}{
		{"unset", "", "", never, "", false},
		{"set", "http://p.example:3128", "", never, "p.example:3128", false},
		{"without a scheme", "p.example:3128", "", never, "p.example:3128", false},
		{"with a login", "http://me:geheim@p.example:3128", "", never, "p.example:3128", false},
		{"SOCKS", "socks5://p.example:1080", "", never, "p.example:1080", false},
		{"not for this domain", "http://p.example:3128", ".example", never, "", false},
		{"ignored", "http://p.example:3128", "", func(u *url.URL) bool { return u.Port() == "3128" }, "", false},
		{"invalid", "http://me:geheim@p.exa mple", "", never, "", true},
		{"unknown kind", "ftp://me:geheim@p.example", "", never, "", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, name := range []string{"HTTP_PROXY", "http_proxy", "https_proxy", "no_proxy", "REQUEST_METHOD"} {
				t.Setenv(name, "")
			}
			t.Setenv("HTTPS_PROXY", tt.https)
			t.Setenv("NO_PROXY", tt.no)
			p, err := FromEnvironment(tt.ignore, "")
			if (err != nil) != tt.err || err != nil && strings.Contains(err.Error(), "geheim") {
				t.Errorf("error %v", err)
			}
			got := ""
			if u := p.For(parseURL(t, target)); u != nil {
				got = u.Host
			}
			if got != tt.want {
				t.Errorf("proxy %q, want %q", got, tt.want)
			}
		})
	}
}

func TestNilUsesNoProxy(t *testing.T) {
	var p *Proxies
	if u := p.For(parseURL(t, "https://r.example")); u != nil {
		t.Errorf("proxy %s", u)
	}
	through, err := p.Through("http://p.example:1")
	if err != nil || through.For(parseURL(t, "https://r.example")) == nil {
		t.Errorf("Through: %v", err)
	}
}

// resolver answers after delay, and counts the questions.
type resolver struct {
	addr  netip.Addr
	delay time.Duration
	asked int
}

func (r *resolver) LookupNetIP(ctx context.Context, _, _ string) ([]netip.Addr, error) {
	r.asked++
	select {
	case <-time.After(r.delay):
		return []netip.Addr{r.addr}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// If DNS does not answer, a name is looked up only once a minute, and the proxy resolves it.
func TestLookupsAreCached(t *testing.T) {
	for name, r := range map[string]*resolver{
		"answers": {addr: netip.MustParseAddr("192.0.2.1")}, "hangs": {delay: time.Hour},
	} {
		p, err := New(httpproxy.Config{}, r)
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			addrs, err := p.Check(t.Context(), Target{URL: parseURL(t, "https://r.example")})
			if err != nil || (len(addrs) == 1) != (r.delay == 0) {
				t.Errorf("%s: %v, %v", name, addrs, err)
			}
		}
		if r.asked != 1 {
			t.Errorf("%s: %d lookups", name, r.asked)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := p.Check(ended, Target{URL: parseURL(t, "https://other.example")}); !errors.Is(err, context.Canceled) && r.delay > 0 {
			t.Errorf("%s: ended context: %v", name, err)
		}
	}
}

// Where only the proxy can resolve names, a request waits for DNS once, not each minute. It notices
// when DNS works again.
func TestUnresolvedNameIsLookedUpInBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &resolver{addr: netip.MustParseAddr("192.0.2.1"), delay: time.Hour}
		p, err := New(httpproxy.Config{}, r)
		if err != nil {
			t.Fatal(err)
		}
		for n, want := range []struct {
			wait  time.Duration
			addrs int
		}{{lookupTimeout, 0}, {0, 0}, {0, 0}, {0, 1}} {
			if n == 2 {
				r.delay = 0
			}
			start := time.Now()
			addrs, err := p.Check(t.Context(), Target{URL: parseURL(t, "https://r.example")})
			if took := time.Since(start); err != nil || len(addrs) != want.addrs || took != want.wait {
				t.Errorf("request %d: %v, %v after %s; want %d addresses after %s", n, addrs, err, took, want.addrs, want.wait)
			}
			time.Sleep(2 * lookupTTL)
			synctest.Wait()
		}
		if r.asked != 4 {
			t.Errorf("%d lookups", r.asked)
		}
	})
}

// A proxy with TLS sees no client certificate, and has to prove its own name.
func TestProxyWithTLS(t *testing.T) {
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.PeerCertificates) > 0 {
			t.Error("the proxy sees the client certificate")
		}
		_, _ = io.WriteString(w, r.URL.String())
	}))
	proxy.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	proxy.Config.ErrorLog = stdlog.New(io.Discard, "", 0)
	proxy.StartTLS()
	defer proxy.Close()
	known := x509.NewCertPool()
	known.AddCert(proxy.Certificate())
	for _, tt := range []struct {
		name  string
		trust *x509.CertPool
		ok    bool
	}{{"trusted", known, true}, {"not trusted", x509.NewCertPool(), false}} {
		at := parseURL(t, proxy.URL)
		transport := NewTransport((&net.Dialer{}).DialContext, &tls.Config{
			RootCAs: tt.trust, InsecureSkipVerify: true, Certificates: proxy.TLS.Certificates,
		}, *at)
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://r.example/x", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := Send(transport, req, at)
		if (err == nil) != tt.ok {
			t.Errorf("%s: %v", tt.name, err)
		}
		if err == nil {
			if body, _ := io.ReadAll(resp.Body); string(body) != "http://r.example/x" {
				t.Errorf("%s: the proxy was asked for %s", tt.name, body)
			}
			resp.Body.Close()
		}
		transport.CloseIdleConnections()
	}
}
