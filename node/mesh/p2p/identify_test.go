package p2p

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

func TestPeerIDOfOtherServers(t *testing.T) {
	h := newTestHost(t, testKeys(1))
	i, err := NewIdentifier(h.Peerstore().PrivKey(h.ID()), testKeys(1))
	if err != nil {
		t.Fatal(err)
	}
	i.timeout = 200 * time.Millisecond
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections and sends nothing
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if id, err := i.PeerID(t.Context(), silent.Addr().String()); err == nil {
		t.Errorf("a silent server has peer id %s", id)
	}
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	if id, err := i.PeerID(t.Context(), web.Listener.Addr().String()); err == nil {
		t.Errorf("a web server has peer id %s", id)
	}
}

// A path that drops large packets is told from one that carries them, and from a server that does
// not answer at all.
func TestLosesLargePackets(t *testing.T) {
	h := newTestHost(t, testKeys(1), multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	i, err := NewIdentifier(h.Peerstore().PrivKey(h.ID()), testKeys(1))
	if err != nil {
		t.Fatal(err)
	}
	_, direct, err := manet.DialArgs(h.Network().ListenAddresses()[0])
	if err != nil {
		t.Fatal(err)
	}
	i.timeout = time.Minute
	if i.LosesLargePackets(t.Context(), direct) {
		t.Error("the host itself seems to lose packets")
	}
	if !i.LosesLargePackets(t.Context(), lossyPath(t, direct)) {
		t.Error("lost packets are not noticed")
	}
	if i.LosesLargePackets(t.Context(), "127.0.0.1:1") {
		t.Error("a closed port counts as a path that loses packets")
	}
}

// lossyPath returns an address that leads to another, but ends each connection after a kilobyte. A
// path that drops the packets of a large message would let the client wait for its timeout.
func lossyPath(t *testing.T, to string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var conns sync.WaitGroup
	t.Cleanup(func() { l.Close(); conns.Wait() })
	conns.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			conns.Go(func() {
				defer c.Close()
				server, err := net.Dial("tcp", to)
				if err != nil {
					t.Error(err)
					return
				}
				defer server.Close()
				conns.Go(func() { io.Copy(c, server) }) //nolint:errcheck // until one side closes
				io.CopyN(server, c, 1<<10)              //nolint:errcheck
			})
		}
	})
	return l.Addr().String()
}
