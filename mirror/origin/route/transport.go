package route

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

// RefusedError is the answer of a proxy that does not connect to the wanted host.
type RefusedError struct {
	Proxy  string // HOST:PORT
	Status int
}

func (e *RefusedError) Error() string {
	s := fmt.Sprintf("proxy %s refused the connection: %d %s", e.Proxy, e.Status, http.StatusText(e.Status))
	if e.Status == http.StatusProxyAuthRequired {
		s += " (put the login into the proxy's URL)"
	}
	return s
}

// Dialer opens connections, like [net.Dialer.DialContext].
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// NewTransport returns a transport for content that may be large. trust may be nil. If proxy is not
// empty, all requests go through it, and dial opens the connections to it.
func NewTransport(dial Dialer, trust *tls.Config, proxy url.URL) *http.Transport {
	t := &http.Transport{
		DialContext:            dial,
		TLSClientConfig:        trust,
		DisableCompression:     true, // digest and Content-Length are those of the bytes as sent
		MaxIdleConnsPerHost:    16,
		MaxIdleConns:           64,
		IdleConnTimeout:        time.Minute,
		MaxResponseHeaderBytes: 64 << 10,
		Protocols:              new(http.Protocols),
	}
	t.Protocols.SetHTTP1(true) // no HTTP/2: parallel ranges get a connection each
	if proxy.Host != "" {
		useProxy(t, &proxy, dial)
	}
	return t
}

// useProxy makes a transport send all its requests through a proxy. The transport's TLS configuration is
// for the servers behind the proxy: a proxy with TLS gets no client certificate, and its own certificate
// is always verified.
func useProxy(t *http.Transport, proxy *url.URL, dial Dialer) {
	t.Proxy = http.ProxyURL(proxy)
	t.OnProxyConnectResponse = func(_ context.Context, proxy *url.URL, _ *http.Request, resp *http.Response) error {
		if resp.StatusCode != http.StatusOK {
			return &RefusedError{proxy.Host, resp.StatusCode}
		}
		return nil
	}
	if proxy.Scheme != "https" {
		return
	}
	trust := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: proxy.Hostname()}
	if t.TLSClientConfig != nil {
		trust.RootCAs = t.TLSClientConfig.RootCAs
	}
	t.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		secure := tls.Client(c, trust)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("proxy %s: %w", proxy.Host, err)
		}
		return secure, nil
	}
}

// Send sends a request with a transport for this proxy, which is nil for none. If the proxy wants
// another login, the error is a *RefusedError.
func Send(t *http.Transport, r *http.Request, proxy *url.URL) (*http.Response, error) {
	if r.Method == http.MethodGet || r.Method == http.MethodHead { // net/http repeats only those
		r = r.WithContext(httptrace.WithClientTrace(r.Context(), replaceSilent(t)))
	}
	resp, err := t.RoundTrip(r)
	if err == nil && proxy != nil && resp.StatusCode == http.StatusProxyAuthRequired && r.URL.Scheme == "http" {
		_ = resp.Body.Close()
		return nil, &RefusedError{proxy.Host, resp.StatusCode}
	}
	return resp, err
}

// replaceSilent returns a trace that moves a request off a connection that has fallen silent.
func replaceSilent(t *http.Transport) *httptrace.ClientTrace {
	return &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		dial := func(ctx context.Context) (net.Conn, error) {
			return t.DialContext(ctx, "tcp", got.Conn.RemoteAddr().String())
		}
		if got.Reused {
			tcpstate.WatchRequest(got.Conn, dial, t.CloseIdleConnections)
		}
	}}
}

// Pool keeps a transport for each way to connect, so that a request never reuses a connection of a way
// that it may not take. It is safe for concurrent use.
type Pool[Way comparable] struct {
	new func(Way) *http.Transport

	mu   sync.Mutex
	made map[Way]*http.Transport
}

// NewPool returns a pool that makes its transports with the given function.
func NewPool[Way comparable](newTransport func(Way) *http.Transport) *Pool[Way] {
	return &Pool[Way]{new: newTransport, made: make(map[Way]*http.Transport)}
}

// Get returns the transport for a way.
func (p *Pool[Way]) Get(w Way) *http.Transport {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.made[w]
	if t == nil {
		t = p.new(w)
		p.made[w] = t
	}
	return t
}

// CloseIdle closes the connections that no request uses.
func (p *Pool[Way]) CloseIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.made {
		t.CloseIdleConnections()
	}
}

// port returns the port of a URL, or the default one of its scheme.
func port(u *url.URL) uint16 {
	if p, err := strconv.ParseUint(u.Port(), 10, 16); err == nil {
		return uint16(p)
	}
	if u.Scheme == "http" {
		return 80
	}
	return 443
}
