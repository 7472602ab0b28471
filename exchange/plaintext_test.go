package exchange

import (
	"bytes"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/testkit"

	"github.com/opencontainers/go-digest"
)

func plaintext(c *Config) { c.Plaintext = true }

// tap records what clients send to a data port, and can change the answers.
type tap struct {
	net.Listener
	edit func([]byte)

	mu   sync.Mutex
	seen bytes.Buffer
}

func (l *tap) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return &tapConn{Conn: c, l: l}, err
}

type tapConn struct {
	net.Conn
	l *tap
}

func (c *tapConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	c.l.seen.Write(p[:n])
	return n, err
}

func (c *tapConn) Write(p []byte) (int, error) {
	if c.l.edit != nil {
		p = bytes.Clone(p)
		c.l.edit(p)
	}
	return c.Conn.Write(p)
}

func (l *tap) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen.String()
}

// holder starts a node that has a blob, with a tap on its data port.
func holder(t *testing.T, data []byte, edit func(*Config)) (*node, *tap) {
	t.Helper()
	wire := &tap{}
	n := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data), edit: edit, listen: func(l net.Listener) net.Listener {
		wire.Listener = l
		return wire
	}})
	n.mustPull(want(digest.FromBytes(data), int64(len(data))), data)
	testkit.Eventually(t, "the complete blob on disk", func() bool { _, ok := n.Stat(testRepository, digest.FromBytes(data)); return ok })
	return n, wire
}

// Pieces go in plaintext only if both nodes allow it.
func TestPlaintextIfBothAllowIt(t *testing.T) {
	for _, row := range []struct{ theirs, ours bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		t.Run(fmt.Sprintf("holder %v, asker %v", row.theirs, row.ours), func(t *testing.T) {
			data, d := content(3<<20+7, 70)
			a, wire := holder(t, data, func(c *Config) { c.Plaintext = row.theirs })
			b := startNode(t, nodeConfig{zone: "a", edit: func(c *Config) { c.Plaintext = row.ours }})
			mesh(t, a, b)
			b.mustPull(want(d, int64(len(data))), data)
			if plain := bytes.Contains([]byte(wire.text()), []byte("GET /meshd/1/")); plain != (row.theirs && row.ours) {
				t.Errorf("pieces in plaintext: %v", plain)
			}
			checkSent(t, a, b, len(data))
		})
	}
}

// Pieces of an incomplete blob go in plaintext too.
func TestPlaintextOfIncompleteBlob(t *testing.T) {
	data, d := content(24<<20, 71)
	o := newOrigin(data)
	o.slow = time.Millisecond
	a := startNode(t, nodeConfig{zone: "a", origin: o, edit: plaintext})
	b := startNode(t, nodeConfig{zone: "a", origin: o, edit: plaintext})
	mesh(t, a, b)
	pullAll([]*node{a, b}, want(d, int64(len(data))), data)
	if in := b.Status().BytesIn.Zone + a.Status().BytesIn.Zone; in == 0 {
		t.Error("nothing went between the nodes")
	}
}

// If a plaintext answer was changed on the way, its piece is rejected, and the peer that sent it
// is not quarantined.
func TestPlaintextChangedOnTheWay(t *testing.T) {
	data, d := content(3<<20, 73)
	var mu sync.Mutex
	changed := 0
	a, wire := holder(t, data, plaintext)
	wire.edit = func(p []byte) {
		mu.Lock()
		defer mu.Unlock()
		if i := bytes.Index(p, []byte("Meshd-Signature: ")); i >= 0 && changed < 2 {
			p[i+len("Meshd-Signature: ")] ^= 1
			changed++
		}
	}
	b := startNode(t, nodeConfig{zone: "a", edit: plaintext})
	mesh(t, a, b)
	b.mustPull(want(d, int64(len(data))), data)
	mu.Lock()
	defer mu.Unlock()
	if changed != 2 {
		t.Errorf("%d answers were changed", changed)
	}
	if q := b.Status().Quarantined; len(q) > 0 {
		t.Errorf("quarantined: %+v", q)
	}
}
