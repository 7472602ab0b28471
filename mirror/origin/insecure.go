package origin

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

const (
	// tlsHeadStart is how long the port for TLS may be silent before plain HTTP is tried too. It
	// allows for one lost packet.
	tlsHeadStart = 1300 * time.Millisecond
	// tlsRecheck is how long a second TLS probe may be silent after plain HTTP has worked. The sum
	// of tlsHeadStart and tlsRecheck is less than connectPatience.
	tlsRecheck = 300 * time.Millisecond
	// plainTTL is how long plain HTTP is used before TLS is tried again.
	plainTTL = time.Minute
)

// protocol is how an insecure registry is reached.
type protocol uint8

const (
	noProtocol protocol = iota // none works
	checkedTLS
	uncheckedTLS
	plainHTTP
)

// insecureRegistry is a registry for which the host's runtimes accept any certificate, or no TLS.
// Requests use the safest protocol that works at /v2/. The probe prefers a valid certificate,
// because only then may a seed carry the connection. For the rest of the package, and for its
// callers, the registry is at https://NAME. It is safe for concurrent use.
type insecureRegistry struct {
	checked    *endpoint
	unchecked  *endpoint // checks certificates too, unless the runtimes accept any
	mayLackTLS bool
	accessOf   func(registry, agent string) hostmirrors.Access
	contacts   *contacts

	found atomic.Pointer[foundProtocol] // nil if the next request has to probe
}

type foundProtocol struct {
	protocol protocol
	at       time.Time
}

// wayTo does the work of endpoint.wayTo for this registry and the hosts that it refers to.
func (r *insecureRegistry) wayTo(ctx context.Context, u *url.URL, allowed addressKinds, blob bool) (way, error) {
	p := r.protocol(ctx)
	if !r.clientAccepts(ctx, p) {
		return r.checked.wayTo(ctx, u, allowed, blob)
	}
	ep := r.endpoint(p)
	if !sameOrigin(u, r.checked.base) {
		return ep.wayTo(ctx, u, allowed, blob)
	}
	w, err := ep.wayTo(ctx, ep.base, allowed, blob)
	w.instead = insecureTransport{r, w, ep.base}
	return w, err
}

// clientAccepts reports whether the client of a request would use a protocol itself.
func (r *insecureRegistry) clientAccepts(ctx context.Context, p protocol) bool {
	switch p {
	case uncheckedTLS:
		return r.accessOf(r.checked.name, agentOf(ctx)).Unchecked
	case plainHTTP:
		return r.accessOf(r.checked.name, agentOf(ctx)).HTTP
	}
	return true
}

func (r *insecureRegistry) endpoint(p protocol) *endpoint {
	switch p {
	case uncheckedTLS:
		return r.unchecked
	case plainHTTP:
		return r.unchecked.at(&address{base: withScheme(r.checked.base, "http")})
	}
	return r.checked
}

// protocol returns the protocol that has last worked, or probes for one.
func (r *insecureRegistry) protocol(ctx context.Context) protocol {
	last := r.found.Load()
	if last != nil && (last.protocol != plainHTTP || time.Since(last.at) < plainTTL) {
		return last.protocol
	}
	p := r.probe(ctx)
	if p != noProtocol {
		r.found.Store(&foundProtocol{p, time.Now()})
	}
	return p
}

func (r *insecureRegistry) probe(ctx context.Context) protocol {
	ctx, end := r.contacts.watch(ctx, r.checked.base)
	defer end()
	ctx, cancel := context.WithTimeout(ctx, headerTimeout)
	defer cancel()
	secure := r.startTLSProbe(ctx, cancel)
	silent := !secure.await(tlsHeadStart)
	if r.mayLackTLS && r.ping(ctx, plainHTTP) == nil {
		if silent { // all packets may have been lost until now
			again := r.startTLSProbe(ctx, cancel)
			if again.await(tlsRecheck) && again.found != noProtocol {
				return again.found
			}
		}
		if ctx.Err() == nil {
			return plainHTTP
		}
	}
	<-secure.done
	return secure.found
}

// tlsProbe is one attempt to reach the registry with TLS.
type tlsProbe struct {
	connected atomic.Bool
	done      chan struct{}
	found     protocol // valid when done is closed
}

// startTLSProbe starts a probe, which calls ruleOutHTTP if TLS works or a certificate is refused.
func (r *insecureRegistry) startTLSProbe(ctx context.Context, ruleOutHTTP func()) *tlsProbe {
	p := &tlsProbe{done: make(chan struct{})}
	trace := &httptrace.ClientTrace{ConnectDone: func(_, _ string, err error) {
		p.connected.CompareAndSwap(false, err == nil)
	}}
	if r.checked.proxies.For(r.checked.base) != nil { // a connection to the proxy says nothing
		trace = &httptrace.ClientTrace{TLSHandshakeStart: func() { p.connected.Store(true) }}
	}
	trace.GotConn = func(httptrace.GotConnInfo) { p.connected.Store(true) }
	ctx = httptrace.WithClientTrace(ctx, trace)
	go func() {
		defer close(p.done)
		tried := checkedTLS
		err := r.ping(ctx, tried)
		if isUntrusted(err) && r.unchecked.unverified {
			tried = uncheckedTLS
			err = r.ping(ctx, tried)
		}
		if err == nil {
			p.found = tried
		}
		if err == nil || isUntrusted(err) {
			ruleOutHTTP()
		}
	}()
	return p
}

// await waits for the end of the probe. It returns false if there is no connection within timeout.
func (p *tlsProbe) await(timeout time.Duration) bool {
	select {
	case <-p.done:
	case <-time.After(timeout):
		if !p.connected.Load() {
			return false
		}
		<-p.done
	}
	return true
}

func isUntrusted(err error) bool {
	var untrusted *tls.CertificateVerificationError
	return errors.As(err, &untrusted)
}

// ping requests /v2/ with the protocol p, without credentials. It returns nil if the registry
// responds, and ErrInvalid if another service does.
func (r *insecureRegistry) ping(ctx context.Context, p protocol) error {
	ep := r.endpoint(p)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, ep.base.String()+"/", nil)
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", userAgent)
	resp, err := direct{ep}.RoundTrip(req)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	switch {
	case resp.Header.Get("Docker-Distribution-Api-Version") != "":
	case p == plainHTTP && !isFromRegistry(resp), r.mayLackTLS && resp.StatusCode == http.StatusNotFound:
		return ErrInvalid
	}
	return nil
}

// wantsTLS reports whether a response to plain HTTP looks like that of a server with TLS.
func (r *insecureRegistry) wantsTLS(resp *http.Response) bool {
	to, err := resp.Location()
	return resp.StatusCode == http.StatusBadRequest || err == nil && sameOrigin(to, r.checked.base)
}

// insecureTransport sends requests for https://NAME to base, and notices if that stops working.
type insecureTransport struct {
	registry *insecureRegistry
	way      way
	base     *url.URL
}

// RoundTrip implements http.RoundTripper.
func (t insecureTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Scheme, r.URL.Host = t.base.Scheme, t.base.Host
	resp, err := t.way.RoundTrip(r)
	if err != nil && r.Context().Err() == nil {
		t.registry.found.Store(nil)
	}
	if err != nil || t.base.Scheme == "https" {
		return resp, err
	}
	if t.registry.wantsTLS(resp) {
		t.registry.found.Store(nil)
	}
	to, err := url.Parse(resp.Header.Get("Location"))
	if err == nil && sameOrigin(to, t.base) {
		to.Scheme, to.Host = "https", t.base.Host
		resp.Header.Set("Location", to.String())
	}
	return resp, nil
}

func withScheme(u *url.URL, scheme string) *url.URL {
	out := *u
	out.Scheme = scheme
	return &out
}
