package exchange

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// sendCount is a listener that counts the writes on its connections, and their bytes.
type sendCount struct {
	net.Listener
	writes atomic.Int64
	copied atomic.Int64
}

func (l *sendCount) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return sendCountConn{c.(*net.TCPConn), l}, nil
}

type sendCountConn struct {
	*net.TCPConn
	l *sendCount
}

func (c sendCountConn) Write(p []byte) (int, error) {
	c.l.writes.Add(1)
	c.l.copied.Add(int64(len(p)))
	return c.TCPConn.Write(p)
}

// Pieces are sent in few large writes.
func TestPiecesAreSentInFewCalls(t *testing.T) {
	const size = 8 << 20
	data, d := content(size, 1)
	l := swarm.LayoutOf(size)
	pull := func(t *testing.T, edit func(*Config)) *sendCount {
		t.Helper()
		sent := &sendCount{}
		a := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data), edit: edit, listen: func(l net.Listener) net.Listener {
			sent.Listener = l
			return sent
		}})
		a.mustPull(want(d, size), data)
		testkit.Eventually(t, "the complete blob on disk", func() bool { _, ok := a.Stat(testRepository, digest.FromBytes(data)); return ok })
		b := startNode(t, nodeConfig{zone: "a", edit: edit})
		mesh(t, a, b)
		b.mustPull(want(d, size), data)
		if in := b.Status().BytesIn; in.Zone != size {
			t.Fatalf("%+v", in)
		}
		return sent
	}
	for name, edit := range map[string]func(*Config){"encrypted": nil, "plaintext": plaintext} {
		t.Run(name, func(t *testing.T) {
			sent := pull(t, edit)
			// 4 writes for each piece are enough: a piece takes 2, and handshakes take some. With one
			// write for each TLS record, a piece would take 32.
			if n, most := sent.writes.Load(), int64(4*l.Pieces()); n > most {
				t.Errorf("%d writes for %d pieces of %d bytes, want %d at most", n, l.Pieces(), l.PieceSize, most)
			}
			if n := sent.copied.Load(); n > size*101/100 {
				t.Errorf("%d bytes for %d", n, size)
			}
		})
	}
}
