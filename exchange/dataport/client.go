package dataport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/tcpstate"
	"github.com/opencontainers/go-digest"
)

const (
	// maxPeerConns is how many connections a node makes at most to the data port of one peer,
	// not counting lines. For each peer, a node needs either lines or these connections.
	maxPeerConns   = 8
	idleTimeout    = time.Minute // after which a node closes an unused connection
	readBufferSize = 16 << 10
)

// errSignature is the error of a plaintext response without a valid signature.
var errSignature = errors.New("plaintext response is not signed with the ticket: it may have been changed on the way")

// Get asks a peer for a path, usually one of wire.PiecePath: in plaintext if both nodes allow it,
// else over TLS. header has more headers for the request and may be nil. The caller closes the
// body, or hands the answer to Discard.
func (p *Port) Get(ctx context.Context, id peer.ID, path string, header http.Header) (*http.Response, error) {
	return p.GetOn(ctx, id, 0, path, header)
}

// GetOn is like Get, but sends the request on one of the lines to the peer. The caller numbers them
// from 1 to swarm.MaxLines. With 0 the request has a connection for itself.
func (p *Port) GetOn(ctx context.Context, id peer.ID, line int, path string, header http.Header) (*http.Response, error) {
	if t, ok := p.ticket(ctx, id); ok {
		resp, err := p.getPlain(ctx, id, line, path, header, t)
		if err != nil || !rejectsTicket(resp) {
			return resp, err
		}
		// A peer that has restarted does not know its old tickets.
		Discard(resp)
		p.tickets.byPeer.Delete(id)
		if t, ok = p.ticket(ctx, id); ok {
			return p.getPlain(ctx, id, line, path, header, t)
		}
	}
	return p.do(ctx, "https", id, line, path, header, nil)
}

// Greet opens a connection for the next request, or keeps one open. It requests a piece of the
// empty blob, which no node has, so the request costs the peer almost nothing. Greet waits for at
// most greetTimeout. It does nothing if a third member would have to keep the connection open.
func (p *Port) Greet(ctx context.Context, id peer.ID, line int) error {
	if p.isForwarded(id) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	resp, err := p.GetOn(ctx, id, line, wire.PiecePath(digest.SHA256.FromBytes(nil), 0), nil)
	if err == nil {
		Discard(resp)
	}
	return err
}

// rejectsTicket reports whether an answer says that the peer did not accept the ticket.
func rejectsTicket(resp *http.Response) bool {
	return resp.StatusCode == http.StatusForbidden || resp.StatusCode == http.StatusBadRequest
}

// getPlain sends a request in plaintext and checks the signature of the piece that comes back.
func (p *Port) getPlain(ctx context.Context, id peer.ID, line int, path string, header http.Header, t wire.Ticket) (*http.Response, error) {
	resp, err := p.do(ctx, "http", id, line, path, header, &t)
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	var att wire.Attestation // stays empty if the piece is still arriving at the peer: it follows the piece
	if wire.HasAttestation(resp.Header) {
		att, err = wire.ParseAttestation(resp.Header)
	}
	if err != nil || !t.VerifyResponse(resp.Header, path, att) {
		Discard(resp)
		return nil, errSignature
	}
	return resp, nil
}

func (p *Port) do(ctx context.Context, scheme string, id peer.ID, line int, path string, header http.Header, t *wire.Ticket) (*http.Response, error) {
	var conn net.Conn
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(i httptrace.GotConnInfo) {
		conn = i.Conn
		if i.Reused {
			bare, _ := unwrap(conn)
			tcpstate.WatchRequest(bare, func(ctx context.Context) (net.Conn, error) { return p.openBest(ctx, id) }, p.CloseIdle)
		}
	}})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+urlHost(id)+path, nil)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	req.Header["User-Agent"] = nil
	if t != nil {
		t.SignRequest(req.Header, swarm.PeerID(p.cfg.Host.ID()), path)
	}
	switch {
	case line > 0 && t != nil:
		return p.lines.roundTrip(req, lineKey{id, line, true}, p.dial)
	case line > 0:
		return p.lines.roundTrip(req, lineKey{id, line, false}, p.dialTLS)
	}
	resp, err := p.client.Do(req)
	if err == nil {
		resp.Body = newBody(resp, conn)
	}
	return resp, err
}

// Discard closes an answer whose body the caller does not need. If the body is short, its
// connection can be used again.
func Discard(resp *http.Response) {
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 4<<10))
	_ = resp.Body.Close()
}

// newClient returns an HTTP client whose URLs have peer ids as hosts (see urlHost). So the client
// keeps idle connections by peer, and never sends a request for one peer on the connection to
// another.
func (p *Port) newClient() *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			DialContext:         dialer(p.dial),
			DialTLSContext:      dialer(p.dialTLS),
			DisableCompression:  true,
			MaxIdleConnsPerHost: maxPeerConns, // with fewer, pieces that end together cause new handshakes
			MaxConnsPerHost:     maxPeerConns,
			IdleConnTimeout:     idleTimeout,
			ReadBufferSize:      readBufferSize,
			TLSNextProto:        map[string]func(string, *tls.Conn) http.RoundTripper{},
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// urlHost writes a peer id as the host of a URL.
func urlHost(id peer.ID) string { return peer.ToCid(id).String() }

// dialer returns a function that connects to the peer of which urlHost has written the id.
func dialer(dial func(context.Context, peer.ID) (net.Conn, error)) func(ctx context.Context, _, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		id, err := peer.Decode(host)
		if err != nil {
			return nil, err
		}
		return dial(ctx, id)
	}
}
