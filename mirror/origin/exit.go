package origin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

// tokenServerTTL is how long a seed remembers which token server a registry has named.
const tokenServerTTL = time.Minute

// ErrNotCarried means that a seed's operator has not allowed connections to an address.
var ErrNotCarried = errors.New("not a registry of the seed, and not in its setting seed-tunnel-allow")

// Exit is a seed's end of the tunnel: it decides where other members may connect to. It is safe for
// concurrent use.
type Exit struct {
	client     *Client
	registries map[string]*exitRegistry // by HOST:PORT; never changes
	listed     func(*url.URL) bool
}

// exitRegistry is one https address of a registry.
type exitRegistry struct {
	ep *endpoint

	asking      *semaphore.Weighted // guards the fields below; held while the registry is asked
	askedAt     time.Time
	tokenServer string       // HOST:PORT, "" if it names none
	kind        addressKinds // of the registry's address
}

// NewExit returns an Exit to the configured registries, the default one, their token servers, and
// the hosts that listed accepts.
func (c *Client) NewExit(defaultRegistry string, listed func(*url.URL) bool) *Exit {
	e := &Exit{client: c, registries: make(map[string]*exitRegistry), listed: listed}
	add := func(ep *endpoint) {
		if ep.base.Scheme == "https" {
			e.registries[hostPort(ep.base)] = &exitRegistry{ep: ep, asking: semaphore.NewWeighted(1)}
		}
	}
	if ep, err := c.endpoint(defaultRegistry); err == nil {
		add(ep)
	}
	for _, r := range c.cfg.Registries {
		ep := c.configured[oci.Canonical(r.Host)]
		for _, a := range ep.addresses {
			add((&query{ep: ep, url: ep.base}).at(a, false).ep)
		}
	}
	return e
}

// Dial connects to a target for another member, directly or through this node's proxy.
func (e *Exit) Dial(ctx context.Context, to Target) (Carried, error) {
	if err := CheckHost(to.Address); err != nil {
		return Carried{}, err
	}
	u := &url.URL{Scheme: "https", Host: to.Address}
	ep, allowed, err := e.admit(ctx, u, e.registries[to.Registry])
	if err != nil {
		return Carried{}, fmt.Errorf("%s: %w", to.Address, err)
	}
	w, err := ep.wayTo(ctx, u, allowed, false)
	if err != nil {
		return Carried{}, err
	}
	c, err := route.Connect(ctx, w.transport, w.proxy, hostPort(u))
	if err != nil {
		return Carried{}, err
	}
	if w.proxy == nil {
		w.kind = kindOfConn(c.RemoteAddr())
	}
	return Carried{Conn: c, Private: w.kind != public}, nil
}

// admit decides whether the seed may connect to the host of u. It returns the endpoint whose
// settings apply, and the kinds of addresses that the host may have. referrer is the registry
// that, according to the peer, has referred to the host. It may be nil.
func (e *Exit) admit(ctx context.Context, u *url.URL, referrer *exitRegistry) (*endpoint, addressKinds, error) {
	switch r := e.registries[hostPort(u)]; {
	case r != nil:
		return r.ep, r.ep.ownKinds(), nil
	case e.listed(u) && referrer != nil:
		return referrer.ep, public | private, nil
	case e.listed(u):
		ep, err := e.client.endpoint(u.Host)
		return ep, public | private, err
	case referrer == nil:
		return nil, 0, ErrNotCarried
	}
	server, kind, err := referrer.findTokenServer(ctx, e.client)
	if err == nil && server != hostPort(u) {
		err = ErrNotCarried
	}
	return referrer.ep, referrer.ep.otherKinds(kind), err
}

// findTokenServer returns the token server that the registry names at /v2/, and the kind of the
// registry's own address.
func (r *exitRegistry) findTokenServer(ctx context.Context, c *Client) (string, addressKinds, error) {
	if err := r.asking.Acquire(ctx, 1); err != nil {
		return "", 0, err
	}
	defer r.asking.Release(1)
	if time.Since(r.askedAt) < tokenServerTTL {
		return r.tokenServer, r.kind, nil
	}
	u := &url.URL{Scheme: "https", Host: r.ep.base.Host, Path: r.ep.realPath(apiRoot + "/")}
	a, err := c.roundTrip(ctx, &query{ep: c.withHostAccess(r.ep), method: http.MethodGet, url: u}, hop{url: u, allowed: r.ep.ownKinds()}, "")
	if err != nil {
		return "", 0, fmt.Errorf("ask %s for its token server: %w", u.Host, err)
	}
	a.drain()
	if a.StatusCode < 500 && a.StatusCode != http.StatusTooManyRequests { // else the last answer stays
		r.askedAt, r.tokenServer, r.kind = time.Now(), tokenServerOf(a.Header), a.kind
	}
	return r.tokenServer, r.kind, nil
}

// tokenServerOf returns the HOST:PORT of the token server in a challenge, as fetchToken would dial
// it with TLS. It returns "" if the challenge names none.
func tokenServerOf(h http.Header) string {
	challenge, _ := bearerChallenge(h.Values("WWW-Authenticate"))
	u, err := url.Parse(challenge["realm"])
	if err != nil || u.Host == "" {
		return ""
	}
	if u.Scheme == "http" {
		u.Scheme, u.Host = "https", strings.TrimSuffix(u.Host, ":80")
	}
	return hostPort(u)
}
