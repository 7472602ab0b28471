package admin

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
)

// tlsHandshake is the first byte that a TLS client sends. No HTTP request begins with it.
const tlsHandshake = 0x16

// OfferTLS returns a listener whose connections use TLS with cert if the client begins a
// handshake. Other connections stay plain.
func OfferTLS(l net.Listener, cert tls.Certificate) net.Listener {
	return optionalTLSListener{l, &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13}}
}

type optionalTLSListener struct {
	net.Listener
	config *tls.Config
}

func (l optionalTLSListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &optionalTLSConn{Conn: c, config: l.config}, nil
}

// optionalTLSConn decides at its first Read whether to use TLS, so that a silent client does not
// hold up Accept. That Read must return before any other Read or Write, as it does in net/http.
type optionalTLSConn struct {
	net.Conn
	config *tls.Config
	stream io.ReadWriter // nil until the first byte has arrived
}

func (c *optionalTLSConn) Read(p []byte) (int, error) {
	if c.stream == nil {
		plain := bufferedConn{c.Conn, bufio.NewReader(c.Conn)}
		first, err := plain.reader.Peek(1)
		if err != nil {
			return 0, err
		}
		c.stream = plain
		if first[0] == tlsHandshake {
			c.stream = tls.Server(plain, c.config)
		}
	}
	return c.stream.Read(p)
}

func (c *optionalTLSConn) Write(p []byte) (int, error) {
	if c.stream == nil {
		return c.Conn.Write(p)
	}
	return c.stream.Write(p)
}

// bufferedConn is a connection whose first bytes may be in a buffer.
type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
