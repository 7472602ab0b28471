package proxy

import (
	"context"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"

	"github.com/meshd-project/meshd/mirror/origin/route"
)

// way is how direct traffic leaves the node.
type way struct {
	proxy url.URL // the next proxy, empty if there is none
	named bool    // the operator has named the server or proxy to which the node connects
}

func (p *Proxy) newTransport(w way) *http.Transport {
	return route.NewTransport(func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, p.cfg.DialTimeout)
		defer cancel()
		return p.dial(ctx, address, w.named)
	}, nil, w.proxy)
}

// transportTo returns the transport for direct traffic to a target, and its proxy if it has one.
func (p *Proxy) transportTo(ctx context.Context, scheme string, d decision) (*http.Transport, *url.URL, error) {
	u := &url.URL{Scheme: scheme, Host: d.String()}
	proxy := p.cfg.Onward.For(u)
	if proxy == nil || !d.local {
		return p.direct.Get(way{named: d.named}), nil, nil
	}
	if _, err := p.cfg.Onward.Check(ctx, route.Target{URL: u, Control: p.cfg.Guard(d.named)}); err != nil {
		return nil, nil, err
	}
	return p.direct.Get(way{proxy: *proxy, named: true}), proxy, nil
}

// connectTo opens the server's side of a tunnel.
func (p *Proxy) connectTo(ctx context.Context, d decision) (net.Conn, error) {
	transport, proxy, err := p.transportTo(ctx, "https", d)
	if err != nil {
		return nil, err
	}
	return route.Connect(ctx, transport, proxy, d.String())
}

// forwardDirect forwards a request without TLS to its host.
func (p *Proxy) forwardDirect(w http.ResponseWriter, r *http.Request, d decision) {
	transport, _, err := p.transportTo(r.Context(), "http", d)
	if err != nil {
		refusalOf(d.target, err).write(w)
		return
	}
	p.send(w, r, d, &httputil.ReverseProxy{Transport: transport, Rewrite: restore})
}
