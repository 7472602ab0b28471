package dataport

import (
	"context"
	"errors"
	stdlog "log"
	"net"
	"net/http"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

const (
	maxHeaderBytes = 8 << 10
	overloadWait   = 100 * time.Millisecond // until a request beyond Config.MaxUploads may come again
)

// Handler answers a request with one of the request's methods: Send, Refuse or Abort.
type Handler func(*Request)

// Request is a member's request for a piece.
type Request struct {
	Peer   peer.ID
	Digest digest.Digest // the blob's id
	Piece  swarm.PieceIndex
	// InBlocks is true if the requester lacks the blocks from FirstBlock on, and takes them as they
	// come.
	InBlocks   bool
	FirstBlock int
	// WantsCheckpoints is true if the requester understands a response with Piece.Checkpoints.
	WantsCheckpoints bool

	port   *Port
	w      http.ResponseWriter
	http   *http.Request
	conn   *conn
	ticket wire.Ticket // in plaintext
}

// Encrypted reports whether the answer goes over TLS.
func (r *Request) Encrypted() bool { return r.conn.tls != nil }

// FromAfar tunes the connection for an asker in another zone.
func (r *Request) FromAfar() { r.conn.far.Do(func() { preferBBR(r.conn.socket.Conn) }) }

// Context ends when the asker hangs up.
func (r *Request) Context() context.Context { return r.http.Context() }

// Header returns a header of the request.
func (r *Request) Header(name string) string { return r.http.Header.Get(name) }

// Refuse tells the asker to come back after wait, and how busy this node is. A wait of 0 says that
// the piece is not here.
func (r *Request) Refuse(wait time.Duration, load uint8) { refuse(r.w, wait, load) }

func refuse(w http.ResponseWriter, wait time.Duration, load uint8) {
	if wait <= 0 {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	wire.SetBusy(w.Header(), wait, load)
	w.WriteHeader(http.StatusServiceUnavailable)
}

// Abort cuts the connection. It panics with http.ErrAbortHandler, so the handler ends here.
func (r *Request) Abort() { panic(http.ErrAbortHandler) }

func (p *Port) newServer() *http.Server {
	return &http.Server{
		Handler:           http.HandlerFunc(p.serveHTTP),
		ConnContext:       func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       keepAlive,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          stdlog.New(debugLog{}, "", 0),
	}
}

// debugLog writes the messages of net/http's server to the log, at debug level because most are
// about connections of strangers.
type debugLog struct{}

func (debugLog) Write(p []byte) (int, error) {
	log.Debugw("data port HTTP server error", "err", string(p))
	return len(p), nil
}

// serveHTTP checks a request and hands it to the handler.
func (p *Port) serveHTTP(w http.ResponseWriter, hr *http.Request) {
	if hr.ContentLength != 0 {
		reject(w, http.StatusBadRequest, "no body wanted")
		return
	}
	select {
	case p.uploads <- struct{}{}:
		defer func() { <-p.uploads }()
	default:
		refuse(w, overloadWait, 255)
		return
	}
	r := &Request{port: p, w: w, http: hr, conn: hr.Context().Value(connKey{}).(*conn)}
	if !r.Encrypted() && !p.cfg.Plaintext {
		reject(w, http.StatusBadRequest, "TLS only")
		return
	}
	if err := r.authenticate(); err != nil {
		reject(w, http.StatusForbidden, "members only")
		return
	}
	if hr.Method != http.MethodGet {
		reject(w, http.StatusMethodNotAllowed, "GET only")
		return
	}
	var err error
	if r.Digest, r.Piece, err = wire.ParsePiecePath(hr.URL.Path); err != nil {
		reject(w, http.StatusBadRequest, "no such path")
		return
	}
	if r.FirstBlock, r.InBlocks, err = wire.ParseFirstBlock(hr.Header); err != nil {
		reject(w, http.StatusBadRequest, "no such block")
		return
	}
	r.WantsCheckpoints = wire.HasCheckpoints(hr.Header)
	p.handler(r)
}

// reject answers a request that is invalid or does not come from a member. It then closes the
// connection, even if the rest of the request has not arrived.
func reject(w http.ResponseWriter, status int, why string) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now())
	w.Header().Set("Connection", "close")
	http.Error(w, why, status)
}

// connKey is the key of a request's *conn in its context.
type connKey struct{}

// authenticate finds out which member has sent the request, and sets Peer to it: the member in the
// TLS handshake or, in plaintext, the one to which this node gave the request's ticket.
func (r *Request) authenticate() (err error) {
	if r.Encrypted() {
		r.Peer = r.port.limits.memberOf(r.conn)
	} else if r.Peer, err = r.checkTicket(); err != nil {
		return err
	}
	return r.port.authenticated(r.conn, r.Peer)
}

// checkTicket returns the peer to which this node gave the request's ticket. It returns an error
// if the ticket has expired or is not from this node.
func (r *Request) checkTicket() (peer.ID, error) {
	c, err := wire.ParseCredential(r.http.Header)
	if err != nil {
		return "", err
	}
	now := time.Now()
	if now.After(c.Until) || c.Until.After(now.Add(ticketLife+time.Second)) {
		return "", errors.New("ticket expired")
	}
	r.ticket = wire.NewTicket(r.port.tickets.secret[:], c.Peer, c.Until)
	if !r.ticket.VerifyRequest(c, r.http.URL.Path) {
		return "", errors.New("ticket was not issued by this node")
	}
	return peer.ID(c.Peer), nil
}
