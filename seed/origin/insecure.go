package origin

import (
	"context"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"
)

const (
	// tlsHeadStart is how long TLS may take before plain HTTP is tried too. It allows for one lost
	// packet, and ends before connectPatience.
	tlsHeadStart = 1300 * time.Millisecond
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
// Requests use the safest protocol that works at /v2/. A valid certificate is worth finding, because
// only then may a seed carry the connection. For the rest of the package, and for its callers, the
// registry is at https://NAME. It is safe for concurrent use.
type insecureRegistry struct {
	checked    *endpoint
	unchecked  *endpoint // checks certificates too, unless the runtimes accept any
	mayLackTLS bool
	contacts   *contacts

	found atomic.Pointer[foundProtocol] // nil if the next request has to probe
}

type foundProtocol struct {
	protocol protocol
	at       time.Time
}

// wayTo is endpoint.wayTo for this registry and the hosts that it refers to.
func (r *insecureRegistry) wayTo(ctx context.Context, u *url.URL, allowed addressKinds, blob bool) (way, error) {
	p := r.protocol(ctx)
	ep := r.endpoint(p)
	if !sameOrigin(u, r.checked.base) {
		return ep.wayTo(ctx, u, allowed, blob)
	}
	w, err := ep.wayTo(ctx, ep.base, allowed, blob)
	w.instead = insecureTransport{r, w, ep.base}
	return w, err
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
	var secure protocol // valid when done is closed
	done := make(chan struct{})
	go func() {
		defer close(done)
		secure = r.probeTLS(ctx)
		if secure != noProtocol {
			cancel()
		}
	}()
	select {
	case <-done:
	case <-time.After(tlsHeadStart):
	}
	if r.mayLackTLS && r.works(ctx, plainHTTP) {
		return plainHTTP
	}
	<-done
	return secure
}

func (r *insecureRegistry) probeTLS(ctx context.Context) protocol {
	switch {
	case r.works(ctx, checkedTLS):
		return checkedTLS
	case r.unchecked.unverified && r.works(ctx, uncheckedTLS):
		return uncheckedTLS
	}
	return noProtocol
}

// works reports whether the registry responds at /v2/ by a protocol. It sends no credentials.
func (r *insecureRegistry) works(ctx context.Context, p protocol) bool {
	ep := r.endpoint(p)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, ep.base.String()+"/", nil)
	if err != nil || ctx.Err() != nil {
		return false
	}
	req.Header.Set("User-Agent", userAgent)
	resp, err := direct{ep}.RoundTrip(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	if p == plainHTTP {
		return !r.wantsTLS(resp)
	}
	return !r.mayLackTLS || resp.StatusCode != http.StatusNotFound // port 443 may have another service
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
