package origin

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"

	"github.com/meshd-project/meshd/mirror/origin/route"
)

// transports are the HTTP transports with one TLS configuration.
type transports = route.Pool[transportKey]

// transportKey says where a transport connects to: to addresses of some kinds, or to one proxy.
type transportKey struct {
	allowed addressKinds
	proxy   url.URL // empty without a proxy
	// blobs selects separate connections for blobs, because a seed reads blobs for many hosts, and
	// for minutes.
	blobs bool

	tunnels  *tunnels // nil: never through a seed
	reopened bool     // keeps requests off the connections that seeds still carry
}

func newTransports(dial dialer, trust *tls.Config) *transports {
	return route.NewPool(func(to transportKey) *http.Transport {
		t := route.NewTransport(func(ctx context.Context, network, address string) (net.Conn, error) {
			return dial(ctx, network, address, to.allowed)
		}, trust.Clone(), to.proxy)
		t.TLSHandshakeTimeout, t.MaxConnsPerHost = dialTimeout, maxConns
		if to.tunnels != nil {
			t.DialTLSContext = to.tunnels.dialTLS(t, to.allowed)
		}
		return t
	})
}

// dialer opens a connection to an address of an allowed kind. Tests have their own.
type dialer func(ctx context.Context, network, address string, allowed addressKinds) (net.Conn, error)
