package file

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

const (
	maxRedirects = 50                     // of one request, as many as curl follows
	probeTimeout = 15 * time.Second       // for the answer to a HEAD; a GET follows
	byteTimeout  = 100 * time.Millisecond // for the one byte of a probe, which nobody needs
)

// Config sets the limits of a Client. Zero fields take their defaults.
type Config struct {
	// Control is called as the Control function of a [net.Dialer]: it may refuse an address
	// after name resolution. nil allows all.
	Control func(network, address string, c syscall.RawConn) error
	// Proxies says which requests go through a proxy. nil means none.
	Proxies *route.Proxies
	// RootCAs returns the certificate authorities for https, nil for the system's. It is called for
	// each request. By default they are the system's.
	RootCAs func() *x509.CertPool
	// DialTimeout is how long connecting may take, name resolution included. The TLS handshake may
	// take as long again. Default 10 s.
	DialTimeout time.Duration
	// HeaderTimeout is the longest wait for the answer's header, IdleTimeout that for the next
	// byte of its body. Default 30 s.
	HeaderTimeout, IdleTimeout time.Duration
	// UserAgent is sent if the request has none. Default "meshd".
	UserAgent string
}

// Client reads files. Each request has a connection of its own, so that slow downloads hold up no
// other: callers limit their number. It is safe for concurrent use.
type Client struct {
	cfg        Config
	transports *route.Pool[way]
	referrals  referrals
	observed   *observations
}

// New returns a client. It makes no connection yet.
func New(cfg Config) *Client {
	cfg.DialTimeout = cmp.Or(cfg.DialTimeout, 10*time.Second)
	cfg.HeaderTimeout = cmp.Or(cfg.HeaderTimeout, 30*time.Second)
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, 30*time.Second)
	cfg.UserAgent = cmp.Or(cfg.UserAgent, "meshd")
	if cfg.RootCAs == nil {
		cfg.RootCAs = func() *x509.CertPool { return nil }
	}
	return &Client{
		cfg: cfg, transports: route.NewPool(cfg.newTransport), referrals: newReferrals(), observed: newObservations(),
	}
}

// way says how a request reaches its server. The certificate authorities may change.
type way struct {
	roots *x509.CertPool
	proxy url.URL // empty without a proxy
}

func (cfg Config) newTransport(w way) *http.Transport {
	dialer := &net.Dialer{Timeout: cfg.DialTimeout}
	if w.proxy.Host == "" { // the operator has named the proxy, so it may have any address
		dialer.Control = cfg.Control
	}
	t := route.NewTransport(dialer.DialContext, &tls.Config{RootCAs: w.roots, MinVersion: tls.VersionTLS12}, w.proxy)
	t.TLSHandshakeTimeout, t.ResponseHeaderTimeout = cfg.DialTimeout, cfg.HeaderTimeout
	return t
}

// Close closes idle connections.
func (c *Client) Close() error {
	c.transports.CloseIdle()
	return nil
}

// Info describes a file at its origin.
type Info struct {
	Version
	Audience
	// Header has the headers that describe the content, such as its type and its encoding.
	Header http.Header
	// Name is the last element of the URL's path after all redirects, "" if it has none.
	Name string
}

// Probe gets the version of a file without its content. It sends a HEAD. If that fails or reports an
// empty file, as with servers without support for HEAD, Probe sends a GET for one byte and ignores the
// rest of the answer. If the version is not strong, its length may be wrong;
// the Body that Read returns has the right one.
//
// If the server shows different versions in turn, the version is not strong, whatever its
// validators.
func (c *Client) Probe(ctx context.Context, r Request) (Info, error) {
	info, err := c.probe(ctx, r)
	return c.observe(r, info), err
}

// ProbeByte is Probe without the HEAD, which a URL that is signed for GET would refuse.
func (c *Client) ProbeByte(ctx context.Context, r Request) (Info, error) {
	info, err := c.probeByte(ctx, r)
	return c.observe(r, info), err
}

// observe records the version in info. It drops the validators if they mean nothing at this server.
func (c *Client) observe(r Request, info Info) Info {
	if info.isKnown() && c.observed.add(r, info.Version) {
		info.Version = Version{Size: info.Size}
	}
	return info
}

func (c *Client) probe(ctx context.Context, r Request) (Info, error) {
	bounded, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	resp, at, err := c.follow(bounded, r, http.MethodHead, nil)
	switch {
	case ctx.Err() != nil, errors.Is(err, ErrRefused), notConnected(err):
		return Info{}, err
	case err != nil: // the server may hang up at a HEAD, or never answer one
		return c.probeByte(ctx, r)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK || resp.ContentLength == 0 {
		return c.probeByte(ctx, r)
	}
	return infoOf(r, at, resp, resp.ContentLength), nil
}

// notConnected reports whether a request failed before it was sent.
func notConnected(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// probeByte does what probe does, with a GET for one byte. It is for servers that do not support
// HEAD, and for signed URLs that are valid for GET only.
func (c *Client) probeByte(ctx context.Context, r Request) (Info, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // drops the rest of the answer
	resp, at, err := c.follow(ctx, r, http.MethodGet, http.Header{"Range": {"bytes=0-0"}})
	if err != nil {
		return Info{}, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		return infoOf(r, at, resp, resp.ContentLength), nil
	case http.StatusPartialContent:
		part, err := byterange.ParseContent(resp.Header)
		if err != nil {
			return Info{}, &Error{At: show(at), Status: resp.StatusCode, Err: fmt.Errorf("%w: %w", ErrInvalid, err)}
		}
		defer time.AfterFunc(byteTimeout, cancel).Stop()
		_, _ = io.CopyN(io.Discard, resp.Body, 2) // up to the end, so that the connection can be reused
		return infoOf(r, at, resp, part.Size), nil
	case http.StatusRequestedRangeNotSatisfiable: // an empty file has no first byte
		if part, err := byterange.ParseContent(resp.Header); err != nil || part.Size == 0 {
			return infoOf(r, at, resp, 0), nil
		}
	}
	return Info{}, statusError(at, resp)
}

// infoOf returns what an answer from the URL at says about a file. If the file comes by http although
// its own URL says https, its validators prove nothing, and it is not shared.
func infoOf(r Request, at *url.URL, resp *http.Response, size int64) Info {
	i := Info{Version: versionOf(resp, size), Audience: audienceOf(resp), Header: contentHeader(r, resp), Name: BaseName(at)}
	if downgraded(r, at) {
		i.Version = Version{Size: size}
	}
	return i
}

// downgraded reports whether a server with TLS has redirected to one without.
func downgraded(r Request, at *url.URL) bool { return r.URL.Scheme == "https" && at.Scheme == "http" }

// follow sends a request and follows redirects. It returns the first answer that is no redirect,
// and the URL that gave it. As with [http.Client], its Request.Response is the last redirect.
func (c *Client) follow(ctx context.Context, r Request, method string, extra http.Header) (*http.Response, *url.URL, error) {
	at := r.URL
	var redirect *http.Response
	for range maxRedirects {
		resp, err := c.send(ctx, r, at, method, extra)
		if err != nil {
			return nil, at, err
		}
		resp.Request.Response = redirect
		next, err := redirectTarget(at, resp)
		if err != nil || next == nil {
			if err != nil {
				_ = resp.Body.Close()
				return nil, at, &Error{At: show(at), Status: resp.StatusCode, Err: err}
			}
			return resp, at, nil
		}
		_ = resp.Body.Close()
		at = next
		redirect = resp
	}
	return nil, at, &Error{At: show(at), Err: fmt.Errorf("%w: more than %d redirects", ErrInvalid, maxRedirects)}
}

// send sends a request to one URL. It adds the headers of r only if that URL has the scheme, host
// and port of r.URL.
func (c *Client) send(ctx context.Context, r Request, at *url.URL, method string, extra http.Header) (*http.Response, error) {
	if r.Hosts != nil && !r.Hosts.Allow(at) {
		return nil, &Error{At: show(at), Err: ErrRefused}
	}
	req, err := http.NewRequestWithContext(ctx, method, at.String(), nil)
	if err != nil {
		return nil, &Error{At: show(at), Err: ErrURL}
	}
	if at.Scheme == r.URL.Scheme && at.Host == r.URL.Host {
		for name, values := range r.Header {
			req.Header[name] = values
		}
	}
	if req.Header.Get("User-Agent") == "" {
		req.Header.Set("User-Agent", c.cfg.UserAgent)
	}
	req.Header.Set("Accept-Encoding", "identity")
	for name, values := range extra {
		req.Header[name] = values
	}
	resp, err := c.roundTrip(req, at.Host != r.URL.Host)
	if err != nil {
		return nil, networkError(ctx, at, err)
	}
	return resp, nil
}

// RoundTrip implements http.RoundTripper: it sends a request as it is, and follows no redirect.
func (c *Client) RoundTrip(r *http.Request) (*http.Response, error) { return c.roundTrip(r, false) }

// roundTrip sends a request directly or through a proxy. referred means that the file's own server
// redirected to this one.
func (c *Client) roundTrip(req *http.Request, referred bool) (*http.Response, error) {
	proxy := c.cfg.Proxies.For(req.URL)
	if proxy == nil {
		return route.Send(c.transports.Get(way{roots: c.cfg.RootCAs()}), req, nil)
	}
	_, err := c.cfg.Proxies.Check(req.Context(), route.Target{URL: req.URL, Control: c.cfg.Control, Referred: referred})
	if errors.Is(err, route.ErrUnverified) {
		return nil, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if err != nil {
		return nil, err
	}
	return route.Send(c.transports.Get(way{c.cfg.RootCAs(), *proxy}), req, proxy)
}

// redirectTarget returns the URL that an answer redirects to, nil if it is no redirect.
func redirectTarget(at *url.URL, resp *http.Response) (*url.URL, error) {
	switch resp.StatusCode {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
	default:
		return nil, nil
	}
	location := resp.Header.Get("Location")
	if location == "" || len(location) > MaxURL {
		return nil, fmt.Errorf("%w: redirect without a valid Location", ErrInvalid)
	}
	to, err := at.Parse(location)
	if err != nil {
		return nil, fmt.Errorf("%w: redirect without a valid Location", ErrInvalid)
	}
	next, err := Parse(to.String(), nil, nil)
	if err != nil {
		return nil, errors.Join(ErrInvalid, err)
	}
	return next.URL, nil
}
