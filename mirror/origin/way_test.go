package origin

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/http/httpproxy"

	"github.com/meshd-project/meshd/mirror/origin/route"
)

// companyProxy is a proxy in a memNetwork. It resolves names itself and connects to any address.
type companyProxy struct {
	net *memNetwork

	mu     sync.Mutex
	login  string // the Proxy-Authorization that it wants
	asked  []string
	hidden map[string]bool // names that only the proxy can resolve
}

// startProxy starts a proxy at http://proxy.test:3128, which has a private address.
func startProxy(f *memNetwork) *companyProxy {
	p := &companyProxy{net: f, hidden: make(map[string]bool)}
	f.serve("http://proxy.test:3128", "10.0.0.9", p.serve)
	return p
}

func (p *companyProxy) serve(w http.ResponseWriter, r *http.Request) {
	target := r.Host
	if r.Method != http.MethodConnect {
		target = r.URL.Host
	}
	p.mu.Lock()
	p.asked = append(p.asked, r.Method+" "+target)
	refused := p.login != "" && r.Header.Get("Proxy-Authorization") != p.login
	p.mu.Unlock()
	if refused {
		w.WriteHeader(http.StatusProxyAuthRequired)
		return
	}
	if r.Method != http.MethodConnect {
		p.forward(w, r)
		return
	}
	server, err := p.net.dial(r.Context(), "tcp", target, public|private|loopback|linkLocal)
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		p.net.t.Error(err)
		return
	}
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	var up sync.WaitGroup
	up.Go(func() { _, _ = io.Copy(server, client); server.Close() })
	_, _ = io.Copy(client, server)
	client.Close()
	up.Wait()
}

// forward answers a request for http://HOST/….
func (p *companyProxy) forward(w http.ResponseWriter, r *http.Request) {
	t := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		return p.net.dial(ctx, network, address, public|private|loopback|linkLocal)
	}}
	r.RequestURI = ""
	resp, err := t.RoundTrip(r)
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer resp.Body.Close()
	for name, values := range resp.Header {
		w.Header()[name] = values
	}
	w.WriteHeader(resp.StatusCode)
	_, _ = io.Copy(w, resp.Body)
}

// LookupNetIP implements route.Resolver. It returns what the client's own host can resolve.
func (p *companyProxy) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	a, ok := p.net.names[host]
	if !ok || p.hidden[host] {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return []netip.Addr{a}, nil
}

func (p *companyProxy) proxies(t *testing.T, c httpproxy.Config) *route.Proxies {
	t.Helper()
	ps, err := route.New(c, p)
	if err != nil {
		t.Fatal(err)
	}
	return ps
}

func (p *companyProxy) requests() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.asked)
}

const viaCompany = "http://me:geheim@proxy.test:3128"

// The rules for addresses also apply behind a proxy. Addresses that this host can resolve are
// checked. Hosts that the registry refers to also need a verified certificate.
func TestAddressesBehindAProxy(t *testing.T) {
	const anywhere = "https://other.test" // not configured
	for _, tt := range []struct {
		name     string
		registry string // where the blob is requested; configured unless it is anywhere
		insecure bool
		location string // where it redirects to
		ip       string // of that host
		hidden   bool   // only the proxy can resolve that host
		want     error
	}{
		{"public storage", anywhere, false, "https://cdn.test/x", "192.0.2.7", false, nil},
		{"public storage that only the proxy knows", anywhere, false, "https://cdn.test/x", "192.0.2.7", true, nil},
		{"private host", anywhere, false, "https://vault.test/x", "10.1.1.1", false, ErrRefused},
		{"this host", anywhere, false, "https://self.test/x", "127.0.0.1", false, ErrRefused},
		{"metadata service by name", anywhere, false, "https://meta.test/x", "169.254.169.254", false, ErrRefused},
		{"metadata service by address", "http://reg.test", false, "http://169.254.169.254/x", "169.254.169.254", false, ErrRefused},
		{"private storage of a configured registry", "https://reg.test", false, "https://s3.test/x", "10.1.1.1", false, nil},
		{"metadata service, configured registry", "https://reg.test", false, "https://meta.test/x", "169.254.169.254", false, ErrRefused},
		{"http storage by name", "http://reg.test", false, "http://s3.test/x", "10.1.1.1", false, ErrRefused},
		{"http storage by name that only the proxy knows", "http://reg.test", false, "http://s3.test/x", "10.1.1.1", true, ErrRefused},
		{"http storage by address", "http://reg.test", false, "http://10.1.1.1/x", "10.1.1.1", false, nil},
		{"unverified storage", "https://reg.test", true, "https://s3.test/x", "10.1.1.1", false, ErrRefused},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newMemNetwork(t)
			p := startProxy(f)
			storage, rest, _ := strings.Cut(strings.TrimSuffix(tt.location, "/x"), "://")
			f.serve(storage+"://"+rest, tt.ip, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) })
			p.hidden[rest] = tt.hidden
			f.serve(tt.registry, "192.0.2.1", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, tt.location, http.StatusFound) })
			cfg := Config{Proxies: p.proxies(t, httpproxy.Config{HTTPProxy: viaCompany, HTTPSProxy: viaCompany})}
			r := wholeBlob()
			r.Registry = "other.test"
			if tt.registry != anywhere {
				r.Registry = "reg.test"
				cfg.Registries = []Registry{{Host: "reg.test", URL: tt.registry, Insecure: tt.insecure}}
			}
			b, err := f.client(cfg).Blob(context.Background(), r)
			if !errors.Is(err, tt.want) {
				t.Errorf("got %v, want %v", err, tt.want)
			}
			if err == nil {
				if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, content) {
					t.Errorf("%d bytes, %v", len(got), err)
				}
				b.Close()
			}
			asked := p.requests()
			if len(asked) == 0 {
				t.Error("the registry was not asked through the proxy")
			}
			if reached := strings.Contains(strings.Join(asked, " "), rest); reached != (tt.want == nil) {
				t.Errorf("the proxy was asked for %v", asked)
			}
		})
	}
}

func TestWhichProxy(t *testing.T) {
	f := newMemNetwork(t)
	p := startProxy(f)
	f.serve("https://reg.test", "192.0.2.1", serveBlob)
	f.serve("http://plain.test", "192.0.2.2", serveBlob)
	for _, tt := range []struct {
		name       string
		env        httpproxy.Config
		registry   Registry
		throughAll bool
	}{
		{"none", httpproxy.Config{}, Registry{URL: "https://reg.test"}, false},
		{"for https", httpproxy.Config{HTTPSProxy: viaCompany}, Registry{URL: "https://reg.test"}, true},
		{"for http, registry with https", httpproxy.Config{HTTPProxy: viaCompany}, Registry{URL: "https://reg.test"}, false},
		{"for http", httpproxy.Config{HTTPProxy: viaCompany}, Registry{URL: "http://plain.test"}, true},
		{"not for this host", httpproxy.Config{HTTPSProxy: viaCompany, NoProxy: ".test"}, Registry{URL: "https://reg.test"}, false},
		{"of the registry", httpproxy.Config{HTTPSProxy: "http://wrong.test:1"}, Registry{URL: "https://reg.test", Proxy: viaCompany}, true},
		{"of the registry, but not for this host", httpproxy.Config{NoProxy: "reg.test"}, Registry{URL: "https://reg.test", Proxy: viaCompany}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			before := len(p.requests())
			c := f.client(Config{Proxies: p.proxies(t, tt.env), Registries: named("reg.test", tt.registry)})
			if _, err := c.HeadBlob(context.Background(), wholeBlob()); err != nil {
				t.Fatal(err)
			}
			if through := len(p.requests()) > before; through != tt.throughAll {
				t.Errorf("through the proxy: %v, want %v", through, tt.throughAll)
			}
		})
	}
}

// A proxy that wants another login is named in the error, and the login is not.
func TestProxyRefuses(t *testing.T) {
	for _, url := range []string{"http://reg.test", "https://reg.test"} {
		f := newMemNetwork(t)
		p := startProxy(f)
		p.login = "Basic b3RoZXI="
		f.serve(url, "192.0.2.1", serveBlob)
		c := f.client(Config{Registries: []Registry{{Host: "reg.test", URL: url, Proxy: viaCompany}}})
		_, err := c.HeadBlob(context.Background(), wholeBlob())
		var e *Error
		if !errors.As(err, &e) || !strings.Contains(err.Error(), "proxy.test:3128") || strings.Contains(err.Error(), "geheim") {
			t.Fatalf("%s: got %v", url, err)
		}
		if status, _, _ := e.HTTP(); status != http.StatusBadGateway || len(p.requests()) != 1 {
			t.Errorf("%s: clients get %d, after %v", url, status, p.requests())
		}
	}
}

// A registry with TLS may keep its blobs, but nothing else, on servers without. Behind a proxy that
// needs an option, which the error names.
func TestHTTPStorage(t *testing.T) {
	for _, tt := range []struct {
		name     string
		registry Registry
		manifest bool
		want     string // in the error; "": it works
	}{
		{"a blob", Registry{URL: "https://reg.test"}, false, ""},
		{"a manifest", Registry{URL: "https://reg.test", HTTPStorage: true}, true, "option insecure"},
		{"insecure", Registry{URL: "https://reg.test", Insecure: true}, true, ""},
		{"a blob through a proxy", Registry{URL: "https://reg.test", Proxy: viaCompany}, false, "http-storage"},
		{"with the option", Registry{URL: "https://reg.test", Proxy: viaCompany, HTTPStorage: true}, false, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newMemNetwork(t)
			startProxy(f)
			f.serve("http://s3.test", "10.0.0.2", func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization") != "" {
					t.Error("the storage gets credentials")
				}
				_, _ = w.Write(content)
			})
			f.serve("https://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
				http.Redirect(w, r, "http://s3.test/x", http.StatusTemporaryRedirect)
			})
			c := f.client(Config{Registries: named("reg.test", tt.registry)})
			var body io.ReadCloser
			var err error
			if tt.manifest {
				var resp *http.Response
				if resp, err = c.Do(context.Background(), Request{Ref: testRef, Path: "manifests/latest"}); err == nil {
					body = resp.Body
				}
			} else {
				r := wholeBlob()
				r.Authorization = basicAuth
				var b *Body
				if b, err = c.Blob(context.Background(), r); err == nil {
					body = b
				}
			}
			if (err == nil) != (tt.want == "") || err != nil && (!errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), tt.want)) {
				t.Fatalf("got %v, want %q", err, tt.want)
			}
			if err == nil {
				defer body.Close()
				if got, err := io.ReadAll(body); err != nil || !bytes.Equal(got, content) {
					t.Errorf("%d bytes, %v", len(got), err)
				}
			}
		})
	}
}

func TestProxyOrSettingsAreAnOwnRoute(t *testing.T) {
	proxies, err := route.New(httpproxy.Config{HTTPSProxy: "http://proxy.test", NoProxy: "plain.test,moved.test"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	c, err := New(Config{Proxies: proxies, Registries: named("moved.test", Registry{URL: "https://moved.test:8443"})})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for registry, want := range map[string]bool{"plain.test": false, "moved.test": true, "proxied.test": true} {
		if got := c.HasOwnRoute(registry); got != want {
			t.Errorf("%s: got %v, want %v", registry, got, want)
		}
	}
}
