package dataport

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"syscall"
)

// On a slow link, the kernel wakes the receiver of a piece for nearly every packet. That costs more
// than all work on the bytes. So it is told to wait until wakeSize bytes are there, except near the end
// of the piece: what is left has to be more than our buffers can hold (restSize), or the last bytes
// would never wake us.
const (
	wakeSize = 16 << 10
	restSize = 128 << 10
)

// body is the body of an answer.
type body struct {
	io.ReadCloser
	conn syscall.Conn // nil: not a socket
	left int64
	rare bool // the socket waits for wakeSize
}

func newBody(resp *http.Response, conn net.Conn) *body {
	return &body{ReadCloser: resp.Body, conn: socketOf(conn), left: resp.ContentLength}
}

// socketOf returns the socket of a connection, with or without TLS; nil if it has none.
func socketOf(conn net.Conn) syscall.Conn {
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn()
	}
	s, _ := conn.(syscall.Conn)
	return s
}

// WakeRarely makes reads of a body wait for larger portions. It is of no use if the peer itself waits
// for the bytes.
func WakeRarely(resp *http.Response) {
	if b, ok := resp.Body.(*body); ok && b.conn != nil && b.left > restSize {
		b.rare = setWakeSize(b.conn, wakeSize)
	}
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.left -= int64(n); b.rare && b.left <= restSize {
		b.rare = !setWakeSize(b.conn, 1)
	}
	return n, err
}
