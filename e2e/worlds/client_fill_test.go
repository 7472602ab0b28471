//go:build linux

package worlds

import (
	"context"
	"io"
	"net"
	"net/http"
)

// smallBuffers is an HTTP client that a node cannot run far ahead of. Linux would let the buffer
// of a connection grow until a whole layer fits into it.
var smallBuffers = &http.Client{Transport: &http.Transport{
	DisableCompression: true,
	DisableKeepAlives:  true,
	DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return conn, conn.(*net.TCPConn).SetReadBuffer(256 * kib)
	},
}}

// fillingBody is a response during which the client's disk may fill up. Meanwhile the client reads
// none of these responses.
type fillingBody struct {
	io.ReadCloser
	client *client
}

func (b fillingBody) Read(p []byte) (int, error) {
	c := b.client
	n, err := b.ReadCloser.Read(p)
	got := c.ofLargest.Add(int64(n))
	if got >= c.fill.after {
		c.filled.Do(func() {
			if err := c.disk.fill(c.fill.leaves); err != nil {
				c.t.Errorf("cannot fill the disk: %v", err)
			}
		})
	}
	return n, err
}
