package memnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

const (
	testRTT  = 10 * time.Millisecond
	testRate = 1e6
	testAddr = "192.0.2.2:80"
)

// pair is a client and a server, with one link between them.
type pair struct {
	client, server *Host
	link           *Link
	port           net.Listener
}

// withPair runs a test in a bubble.
func withPair(t *testing.T, test func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := new(pair)
		n := New(func(_, _ netip.Addr) Path { return Path{RTT: testRTT, Links: []*Link{p.link}} })
		defer n.Close()
		p.link = n.NewLink(testRate)
		p.client = n.AddHost(netip.MustParseAddr("192.0.2.1"))
		p.server = n.AddHost(netip.MustParseAddr("192.0.2.2"))
		var err error
		if p.port, err = p.server.Listen(":80"); err != nil {
			t.Fatal(err)
		}
		test(t, p)
	})
}

func (p *pair) connect(t *testing.T) (client, server net.Conn) {
	t.Helper()
	client, err := p.client.Dial(t.Context(), testAddr)
	if err != nil {
		t.Fatal(err)
	}
	if server, err = p.port.Accept(); err != nil {
		t.Fatal(err)
	}
	return client, server
}

func read(c net.Conn) error {
	_, err := c.Read(make([]byte, 1))
	return err
}

func TestConnectionsShareALink(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		data := make([]byte, testRate)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		var all sync.WaitGroup
		began := time.Now()
		for range 2 {
			client, server := p.connect(t)
			all.Go(func() {
				if _, err := client.Write(data); errors.Join(err, client.Close()) != nil {
					t.Error(err)
				}
			})
			all.Go(func() {
				if got, err := io.ReadAll(server); err != nil || !bytes.Equal(got, data) {
					t.Errorf("got %d bytes, error %v", len(got), err)
				}
				if took := time.Since(began).Seconds(); took < 1.9 || took > 2.1 {
					t.Errorf("took %.2f s, want 2", took)
				}
			})
		}
		all.Wait()
	})
}

func TestBlockedLinkIsSilent(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		client, server := p.connect(t)
		unblock := p.link.Block()
		_, _ = client.Write([]byte{1})
		_ = server.SetReadDeadline(time.Now().Add(5 * time.Second))
		if err := read(server); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read: %v", err)
		}
		if s, open := tcpstate.Of(client); !open || !s.Waiting || s.Silence < 5*time.Second {
			t.Errorf("state %+v, open %t", s, open)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := p.client.Dial(ctx, testAddr); !os.IsTimeout(err) {
			t.Errorf("dial: %v", err)
		}
		unblock()
		_ = server.SetReadDeadline(time.Time{})
		if err := read(server); err != nil {
			t.Errorf("read after the block: %v", err)
		}
	})
}

func TestCrashResetsAndRefuses(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		client, _ := p.connect(t)
		time.AfterFunc(time.Second, p.server.Crash)
		if _, err := client.Write(make([]byte, 2*maxWindow)); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("write: %v", err)
		}
		if _, err := p.client.Dial(t.Context(), testAddr); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial: %v", err)
		}
	})
}

func TestFullHostTurnsConnectionsAway(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.server.Limit(80, 1)
		_, first := p.connect(t)
		second, err := p.client.Dial(t.Context(), testAddr)
		if err != nil {
			t.Fatal(err)
		}
		if err := read(second); err != io.EOF {
			t.Errorf("read beyond the limit: %v", err)
		}
		_ = first.Close()
		p.connect(t)
		if most := p.server.TakeMostConnections(80); most != 1 {
			t.Errorf("the server had %d connections at a time", most)
		}
	})
}
