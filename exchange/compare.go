package exchange

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/blobid"
	"github.com/meshd-project/meshd/internal/meshproto"
)

// A node cannot verify a part of a blob. When it meets a peer that has verified the whole, it compares the
// hashes of its pieces with the peer's, and drops its pieces if one differs.

// hashesProtocol is the id of the streams on which a node asks for the piece hashes of a complete blob.
// It writes a line with the blob's id and its proof (package blobid),
// and reads 32 bytes for each piece.
const hashesProtocol protocol.ID = "/meshd/hashes/" + meshproto.Version

const (
	maxComparisons = 16 // at a time, both for those that this node starts and those that it serves
	compareTimeout = 30 * time.Second
	maxCompared    = 4096 // partial blobs whose last comparison is remembered
	maxNameLine    = 256
)

// sendHashes answers a peer's question on a stream of hashesProtocol.
func (x *Exchange) sendHashes(_ context.Context, from peer.ID, s io.ReadWriter) error {
	line, err := bufio.NewReader(io.LimitReader(s, maxNameLine)).ReadString('\n')
	if err != nil {
		return err
	}
	id, proof, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
	d := x.store.NameOf(digest.Digest(id))
	if !blobid.IsProof(proof, d, string(from)) {
		return errNotHere
	}
	if !x.quarantine.allowed(from) {
		return errors.New("peer is not allowed")
	}
	b, err := x.store.Get(d)
	if err != nil {
		return err
	}
	defer b.Close()
	l := swarm.LayoutOf(b.Size())
	if b.PieceSize() != l.PieceSize {
		return errNotHere
	}
	w := bufio.NewWriter(s)
	for i := range l.Pieces() {
		hash := b.Hash(i)
		_, _ = w.Write(hash[:]) // Flush reports the error
	}
	return w.Flush()
}

// compareWith starts a comparison if a Hello says that its sender has a verified blob, and this node has
// leftovers of that blob that it has not compared yet.
func (x *Exchange) compareWith(ctx context.Context, from peer.ID, m swarm.Hello) {
	if !m.IsVerified() || !x.quarantine.allowed(from) {
		return
	}
	info, err := x.store.Stat(m.Digest)
	hasPieces := err == nil && info.Size == m.Size && info.Have > 0
	willBeVerified := info.InUse && !info.FromRanges
	if !hasPieces || info.Complete || willBeVerified {
		return
	}
	if had, _ := x.compared.Get(m.Digest); had == info.Have || !x.comparisons.TryAcquire(1) {
		return
	}
	x.compared.Add(m.Digest, info.Have)
	x.workers.start(func() {
		defer x.comparisons.Release(1)
		piece, differs, err := x.findDifference(ctx, from, info)
		if err != nil || differs {
			x.compared.Remove(m.Digest)
		}
		if differs {
			log.Warnw("unverified piece differs from a verified copy, dropping the partial blob", "blob", m.Digest, "piece", piece, "peer", from)
			_ = x.store.Delete(m.Digest) // fails while a pull has it open
			x.post(swarm.Disproved{Digest: m.Digest})
		}
	})
}

// findDifference returns the first piece of a partial blob whose hash differs from that of a peer.
func (x *Exchange) findDifference(ctx context.Context, from peer.ID, info store.Info) (piece int, differs bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	hashes := make([]byte, swarm.LayoutOf(info.Size).Pieces()*sha256.Size)
	err = ask.Peer(ctx, x.host, from, hashesProtocol, func(s io.ReadWriter) error {
		if _, err := fmt.Fprintln(s, blobid.Of(info.Digest), blobid.Proof(info.Digest, string(x.self))); err != nil {
			return err
		}
		_, err := io.ReadFull(s, hashes)
		return err
	})
	if err != nil {
		return 0, false, err
	}
	for i := range len(hashes) / sha256.Size {
		own, err := x.store.GetPiece(info.Digest, i)
		if err != nil {
			continue
		}
		_ = own.Close()
		if own.Hash != store.Hash(hashes[i*sha256.Size:]) {
			return i, true, nil
		}
	}
	return 0, false, nil
}
