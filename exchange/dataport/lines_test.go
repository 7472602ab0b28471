package dataport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

// watched is a Transport that counts its connections, and the writes to them.
type watched struct {
	Transport
	dials, writes atomic.Int32
}

type watchedConn struct {
	net.Conn
	writes *atomic.Int32
}

func (w *watched) DialContext(ctx context.Context, addr string) (net.Conn, error) {
	w.dials.Add(1)
	c, err := w.Transport.DialContext(ctx, addr)
	return watchedConn{c, &w.writes}, err
}

func (c watchedConn) Write(p []byte) (int, error) {
	defer c.writes.Add(1)
	return c.Conn.Write(p)
}

// lineTest is a node that asks another on its first line, which is open. The other one answers a
// request for piece 0 only when the test lets it.
type lineTest struct {
	*testing.T
	asker, peer *node
	sent        *watched
	release     chan struct{}
	requests    errgroup.Group
}

func newLineTest(t *testing.T, plain bool) *lineTest {
	lt := &lineTest{T: t, sent: new(watched), release: make(chan struct{})}
	lt.asker = startNode(t, func(c *Config) { lt.sent.Transport, c.Transport, c.Plaintext = c.Transport, lt.sent, plain })
	lt.peer = startNode(t, func(c *Config) { c.Plaintext = plain })
	connect(t, lt.asker, lt.peer)
	serve := lt.peer.handler
	lt.peer.handler = func(r *Request) {
		if r.Digest == largeBlob && r.Piece == 0 {
			select {
			case <-lt.release:
			case <-t.Context().Done():
			}
		}
		serve(r)
	}
	if err := lt.asker.Greet(t.Context(), lt.peer.host.ID(), 1); err != nil {
		t.Fatal(err)
	}
	return lt
}

// ask requests a piece in the background, and returns when the request has been sent. It has to bring
// the piece, unless ctx ends.
func (lt *lineTest) ask(ctx context.Context, piece swarm.PieceIndex) {
	before := lt.sent.writes.Load()
	lt.requests.Go(func() error {
		resp, err := lt.asker.GetOn(ctx, lt.peer.host.ID(), 1, wire.PiecePath(largeBlob, piece), nil)
		if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			return nil
		} else if err != nil {
			return err
		}
		defer resp.Body.Close()
		if got, err := io.ReadAll(resp.Body); ctx.Err() == nil && (err != nil || !bytes.Equal(got, largeData)) {
			lt.Errorf("piece %d: %d bytes, %v", piece, len(got), err)
		}
		return nil
	})
	testkit.Eventually(lt, "the request", func() bool { return lt.sent.writes.Load() > before })
}

func (lt *lineTest) finish(wantDials int32) {
	close(lt.release)
	if err := lt.requests.Wait(); err != nil || lt.sent.dials.Load() != wantDials {
		lt.Errorf("%d connections, want %d; error %v", lt.sent.dials.Load(), wantDials, err)
	}
}

func TestLineSendsRequestsBeforeAnswersCome(t *testing.T) {
	for name, plain := range map[string]bool{"TLS": false, "plaintext": true} {
		t.Run(name, func(t *testing.T) {
			lt := newLineTest(t, plain)
			for i := range swarm.PieceIndex(swarm.MaxQueued) {
				lt.ask(t.Context(), i)
			}
			lt.finish(1)
		})
	}
}

// Nobody reads the answer to a cancelled request, so its line ends. The requests before it are
// answered there, and those after it on a new one.
func TestCancelledRequestFailsNoOtherOnItsLine(t *testing.T) {
	lt := newLineTest(t, false)
	ctx, cancel := context.WithCancel(t.Context())
	lt.ask(t.Context(), 0)
	lt.ask(ctx, 1)
	lt.ask(t.Context(), 2)
	lt.ask(t.Context(), 3)
	cancel()
	lt.finish(2)
}

func TestLineThatThePeerHasClosedIsReplaced(t *testing.T) {
	lt := newLineTest(t, false)
	lt.peer.server.SetKeepAlivesEnabled(false) // closes idle connections, and others after an answer
	lt.ask(t.Context(), 1)
	lt.finish(2)
}

func TestEndlessHeaderOnLineIsRefused(t *testing.T) {
	near, far := net.Pipe()
	var peerEnded errgroup.Group
	peerEnded.Go(func() error {
		_, err := far.Read(make([]byte, 1<<10))
		for text := "HTTP/1.1 200 OK\r\n"; err == nil; text = "A: " + strings.Repeat("a", 1<<10) + "\r\n" {
			_, err = io.WriteString(far, text)
		}
		return far.Close()
	})
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://peer/", nil)
	if err != nil {
		t.Fatal(err)
	}
	var all lines
	if _, err := all.roundTrip(req, lineKey{}, func(context.Context, peer.ID) (net.Conn, error) { return near, nil }); err == nil {
		t.Error("the answer was taken")
	}
	_ = peerEnded.Wait()
}
