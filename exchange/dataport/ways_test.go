package dataport

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/wire"
)

// routes gives a node forwarders, and leaves the addresses to Config.Addr.
type routes []peer.ID

func (routes) DataAddrs(peer.ID) []string     { return nil }
func (routes) Route(peer.ID) (_, _ bool)      { return false, false }
func (r routes) Forwarders(peer.ID) []peer.ID { return r }

// startRouted starts a node that knows all ways.
func startRouted(t *testing.T, edit func(*Config), forwarders ...peer.ID) *node {
	n := startNode(t, func(c *Config) {
		if c.Routes = routes(forwarders); edit != nil {
			edit(c)
		}
	})
	t.Cleanup(n.Attend())
	return n
}

// hideBehind makes the address of a node lead to another one, as private addresses do.
func (n *node) hideBehind(other *node) { addrs.Store(n.host.ID(), other.addr) }

func (n *node) mustGetLarge(t *testing.T, of *node) {
	t.Helper()
	resp, err := n.Get(t.Context(), of.host.ID(), wire.PiecePath(largeBlob, 0), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK || !bytes.Equal(got, largeData) {
		t.Fatalf("status %d, %d bytes, %v", resp.StatusCode, len(got), err)
	}
}

func TestPiecesComeFromPeersThatCannotBeDialed(t *testing.T) {
	for name, edit := range map[string]func(*Config){"TLS": nil, "plaintext": plaintext} {
		t.Run(name, func(t *testing.T) {
			stranger, open := startRouted(t, edit), startRouted(t, edit)
			a, b := startRouted(t, edit, stranger.host.ID(), open.host.ID()), startRouted(t, edit)
			connect(t, open, a, b)
			connect(t, a, stranger) // it cannot forward to b
			a.hideBehind(stranger)
			b.hideBehind(stranger)
			for taker, want := range map[*node]way{open: byCall, a: byForward} {
				taker.mustGetLarge(t, b)
				if got, _ := taker.knownWay(b.host.ID()); got != want {
					t.Errorf("the piece came by %q, want %q", got, want)
				}
			}
		})
	}
}

func TestOnlyMembersAreCalledAndForwarded(t *testing.T) {
	a := startRouted(t, nil)
	refusesA := func(c *Config) { c.Allowed = func(id peer.ID) bool { return id != a.host.ID() } }
	b, open, strict := startRouted(t, nil), startRouted(t, nil), startRouted(t, refusesA)
	connect(t, a, b, open, strict)
	if c, err := a.askForCall(t.Context(), strict.host.ID()); err == nil {
		t.Error("a node called one that it refuses", c.Close())
	}
	if c, err := a.forwardVia(t.Context(), strict.host.ID(), b.host.ID()); err == nil {
		t.Error("a node forwarded for one that it refuses", c.Close())
	}
	if c, err := b.forwardVia(t.Context(), strict.host.ID(), a.host.ID()); err == nil {
		t.Error("a node forwarded to one that it refuses", c.Close())
	}
	c, err := a.forwardVia(t.Context(), open.host.ID(), strict.host.ID())
	if err != nil {
		t.Fatal(err)
	}
	if c, err = a.handshake(t.Context(), c, strict.host.ID()); err == nil {
		defer c.Close()
		_, _ = io.WriteString(c, "GET "+unknown+" HTTP/1.1\r\nHost: a\r\n\r\n")
		if _, err := c.Read(make([]byte, 1)); err == nil {
			t.Error("a node answered one that it refuses, through a third")
		}
	}
}

// A member may announce the address of any server as its own.
func TestCallSendsNothingThatThePeerHasChosen(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	a, b := startRouted(t, nil), startRouted(t, nil)
	connect(t, a, b)
	addrs.Store(a.host.ID(), server.Addr().String())
	chosen := secret([]byte("\r\nFLUSHALL\r\n\r\n\r\n"))
	called := make(chan error, 1)
	go func() {
		_, err := b.call(t.Context(), a.host.ID(), chosen)
		called <- err
	}()
	c, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, _ = io.WriteString(c, "?")
	if got, _ := io.ReadAll(c); len(got) != len(callID{}) || bytes.Contains(got, []byte("FLUSH")) {
		t.Errorf("the server got %q", got)
	}
	if <-called == nil {
		t.Error("the call counts as picked up")
	}
}

func TestUnexpectedCallIsClosed(t *testing.T) {
	c, err := net.Dial("tcp", startRouted(t, nil).addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if ring(c, newSecret().callID()) == nil {
		t.Error("the call was picked up")
	}
}

func TestConnectionsEndWithTheControlConnection(t *testing.T) {
	a, b := startRouted(t, nil), startNode(t, nil)
	connect(t, a, b)
	c := a.mustAskTLS(t, b)
	_ = a.host.Network().ClosePeer(b.host.ID())
	testkit.Eventually(t, "the connection to be closed", func() bool { return c.SetDeadline(time.Time{}) != nil })
}
