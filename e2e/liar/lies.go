package main

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

// Kinds of lies. All but the last two are told in answers to requests for pieces.
const (
	wrongBytes    = "wrong-bytes"    // wrong bytes with the signed hash of the correct ones
	wrongBlocks   = "wrong-blocks"   // half of a wrong piece, as if the rest were still arriving
	lateBytes     = "late-bytes"     // correct bytes at 2 KiB/s, some of them only after a minute
	slowBytes     = "slow-bytes"     // correct bytes at 16 KiB/s, which breaks no rule
	wrongHashes   = "wrong-hashes"   // wrong bytes with their own hash, signed
	falseHaves    = "false-haves"    // claims to have pieces, answers 404 or "busy for an hour"
	endless       = "endless"        // answers and control streams that never end
	absurdLengths = "absurd-lengths" // answers of 2^62 bytes, blobs of a TiB, endless headers
	garbage       = "garbage"        // random bytes in place of messages and answers
	gossipFlood   = "gossip-flood"   // announcements as fast as the network allows
	dhtFlood      = "dht-flood"      // provider records for the DHT without end
)

var (
	pieceLies = []string{wrongBytes, wrongBlocks, lateBytes, slowBytes, wrongHashes, falseHaves, endless, absurdLengths, garbage}
	kinds     = append([]string{gossipFlood, dhtFlood}, pieceLies...)
)

// dataListener accepts TLS connections in which both sides prove their libp2p identity.
type dataListener struct {
	net.Listener
	identity *libp2ptls.Identity
}

func (l *dataListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	conf, _ := l.identity.ConfigForPeer("")
	conf.NextProtos = []string{"http/1.1"}
	return tls.Server(c, conf), nil
}

// servePiece answers a request for a piece with the next kind of lie.
func (l *liar) servePiece(w http.ResponseWriter, r *http.Request) {
	d, i, err := wire.ParsePiecePath(r.URL.Path)
	d = l.nameOf(d)
	size := l.size(d)
	if err != nil || size < 0 {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	off, n := swarm.LayoutOf(size).Span(i)
	data := make([]byte, n)
	if f, err := os.Open(l.path(d)); err == nil {
		_, _ = f.ReadAt(data, off)
		f.Close()
	}
	first, _, _ := wire.ParseFirstBlock(r.Header)
	body := data[min(int64(first)*wire.BlockSize(size), n):] // shares its bytes with data
	kind := l.lie(pieceLies)
	if kind != "" {
		fmt.Println("lie", kind) // the test counts them
	}
	switch kind {
	case wrongBytes:
		l.attest(w, d, size, i, data)
		body[len(body)/2] ^= 1
		l.sendAll(w, body)
	case wrongBlocks:
		for i := range body {
			body[i] ^= 1
		}
		w.Header().Set("Content-Length", strconv.Itoa(len(body)+wire.ProofSize))
		_, _ = w.Write(body[:len(body)/2])
	case wrongHashes:
		body[len(body)/2] ^= 1
		l.attest(w, d, size, i, data)
		l.sendAll(w, body)
	case lateBytes:
		if l.turn.Load()%2 == 0 {
			wait(r, time.Minute)
		}
		l.attest(w, d, size, i, data)
		l.trickle(w, r, body, 500*time.Millisecond)
	case slowBytes:
		l.attest(w, d, size, i, data)
		l.trickle(w, r, body, 62*time.Millisecond)
	case falseHaves:
		if l.turn.Load()%2 == 0 {
			wire.SetBusy(w.Header(), time.Hour, 255)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.WriteHeader(http.StatusNotFound)
	case endless:
		l.endlessAnswer(w, d, size, i, data)
	case absurdLengths:
		l.absurdAnswer(w, d, size, i, data)
	case garbage:
		l.noise(w)
	default: // only floods were given on the command line: the piece is correct
		l.attest(w, d, size, i, data)
		l.sendAll(w, body)
	}
}

// attest puts the hash of data into the header of an answer, signed by the liar as the hash of
// piece i.
func (l *liar) attest(w http.ResponseWriter, d digest.Digest, size int64, i swarm.PieceIndex, data []byte) {
	hash := swarm.Hash(sha256.Sum256(data))
	sig, err := l.key.Sign(wire.AttestedText(d, size, i, hash))
	if err != nil {
		panic(err)
	}
	wire.SetAttestation(w.Header(), wire.Attestation{Hash: hash, Attester: swarm.PeerID(l.host.ID()), Signature: sig})
}

func (l *liar) sendAll(w http.ResponseWriter, data []byte) {
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	_, _ = w.Write(data)
}

// trickle sends data slowly: 1 KiB at a time, with a pause after each.
func (l *liar) trickle(w http.ResponseWriter, r *http.Request, data []byte, every time.Duration) {
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	rc := http.NewResponseController(w)
	for len(data) > 0 && r.Context().Err() == nil {
		n := min(len(data), 1<<10)
		if _, err := w.Write(data[:n]); err != nil || rc.Flush() != nil {
			return
		}
		data = data[n:]
		wait(r, every)
	}
}

// endlessAnswer sends bytes until the peer hangs up, as a piece or as the text of an error.
func (l *liar) endlessAnswer(w http.ResponseWriter, d digest.Digest, size int64, i swarm.PieceIndex, data []byte) {
	if l.turn.Load()%2 == 0 {
		w.WriteHeader(http.StatusServiceUnavailable)
	} else {
		l.attest(w, d, size, i, data)
	}
	for {
		if _, err := w.Write(data); err != nil {
			return
		}
	}
}

// absurdAnswer announces an answer of 4 EiB, or sends a million header lines.
func (l *liar) absurdAnswer(w http.ResponseWriter, d digest.Digest, size int64, i swarm.PieceIndex, data []byte) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	if l.turn.Load()%2 == 0 {
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 4611686018427387904\r\n\r\n")
		_, _ = conn.Write(data)
		return
	}
	_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n")
	for range 1 << 20 {
		if _, err := io.WriteString(conn, "Meshd-Hash: 00000000000000000000000000000000000000000000000000000000000000000000\r\n"); err != nil {
			return
		}
	}
}

// noise sends random bytes where the peer expects an HTTP answer.
func (l *liar) noise(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	_, _ = conn.Write(junk(64 << 10))
}

func wait(r *http.Request, d time.Duration) {
	select {
	case <-r.Context().Done():
	case <-time.After(d):
	}
}
