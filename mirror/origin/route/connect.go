package route

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	socks "golang.org/x/net/proxy"
)

// Connect opens a TCP connection to address on the way that the requests of a transport take. proxy
// is that of the transport, or nil. The client has to speak first on the connection, as in TLS.
func Connect(ctx context.Context, t *http.Transport, proxy *url.URL, address string) (net.Conn, error) {
	dial := t.DialContext
	switch {
	case proxy == nil:
		return dial(ctx, "tcp", address)
	case proxy.Scheme == "https":
		dial = t.DialTLSContext
	}
	defaultPort, ask := fmt.Sprint(port(proxy)), askHTTP
	if strings.HasPrefix(proxy.Scheme, "socks") {
		defaultPort, ask = "1080", askSOCKS
	}
	c, err := dial(ctx, "tcp", net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), defaultPort)))
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if err := ask(c, proxy, address); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// askHTTP asks the HTTP proxy at the other end of c to connect it to address.
func askHTTP(c net.Conn, proxy *url.URL, address string) error {
	r := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: make(http.Header)}
	if u := proxy.User; u != nil {
		password, _ := u.Password()
		r.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(u.Username()+":"+password)))
	}
	if err := r.Write(c); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(c, 64<<10)), r) //nolint:bodyclose // the body is c
	if err != nil {
		return fmt.Errorf("proxy %s: %w", proxy.Host, err)
	}
	if resp.StatusCode != http.StatusOK {
		return &RefusedError{proxy.Host, resp.StatusCode}
	}
	return nil
}

// askSOCKS is askHTTP for a SOCKS proxy.
func askSOCKS(c net.Conn, proxy *url.URL, address string) error {
	d, err := socks.FromURL(proxy, opened{c})
	if err == nil {
		_, err = d.Dial("tcp", address)
	}
	return err
}

// opened is a dialer that returns a connection that is open already.
type opened struct{ conn net.Conn }

func (o opened) Dial(_, _ string) (net.Conn, error) { return o.conn, nil }
