package exchange

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

// Evidence proves that a peer signed a wrong hash for a piece: the hash differs from that of the
// same piece in the blob that matches the digest. Anyone who has the blob can compute the right
// hash. Others have to trust this node that it is right.
type Evidence struct {
	Time      time.Time     `json:"time"`
	Peer      peer.ID       `json:"peer"`
	Digest    digest.Digest `json:"digest"`
	Size      int64         `json:"size"`        // of the blob, in bytes
	Piece     int           `json:"piece"`       // from 0
	PieceSize int64         `json:"piece_size"`  // bytes; the last piece may be shorter
	Signed    string        `json:"signed_hash"` // SHA-256 in hex, as the peer attested it
	Proven    string        `json:"proven_hash"` // SHA-256 in hex, of the piece of the right blob
	Signature []byte        `json:"signature"`   // ed25519, over wire.AttestedText
}

// Check returns nil if the peer did sign the hash Signed for this piece, and Proven is a different
// hash. It cannot tell whether Proven is right.
func (e Evidence) Check() error {
	signed, err := hex.DecodeString(e.Signed)
	proven, perr := hex.DecodeString(e.Proven)
	if err != nil || perr != nil || len(signed) != len(swarm.Hash{}) || len(proven) != len(signed) {
		return fmt.Errorf("evidence against %s: %q or %q is not a SHA-256", e.Peer, e.Signed, e.Proven)
	}
	if bytes.Equal(signed, proven) {
		return errors.New("evidence against " + e.Peer.String() + ": the hashes are the same")
	}
	if err := store.CheckName(e.Digest); err != nil || e.Size < 0 || e.Piece < 0 {
		return fmt.Errorf("evidence against %s: invalid digest, size or piece number", e.Peer)
	}
	a := wire.Attestation{Hash: swarm.Hash(signed), Attester: swarm.PeerID(e.Peer), Signature: e.Signature}
	return checkAttestation(a, e.Digest, e.Size, swarm.PieceIndex(e.Piece))
}

// maxHeldEvidence is how many proofs wait in heldEvidence. The oldest go first.
const maxHeldEvidence = 256

// heldEvidence has the proofs against peers that are not quarantined. One wrong blob is not enough
// to blame a peer, because its registry may have sent it wrong bytes.
type heldEvidence struct {
	mu     sync.Mutex
	proofs []Evidence
}

func (h *heldEvidence) add(e Evidence) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.proofs = append(h.proofs[max(len(h.proofs)+1-maxHeldEvidence, 0):], e)
}

// take removes and returns the proofs against a peer.
func (h *heldEvidence) take(id peer.ID) (against []Evidence) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.proofs = slices.DeleteFunc(h.proofs, func(e Evidence) bool {
		if e.Peer == id {
			against = append(against, e)
		}
		return e.Peer == id
	})
	return against
}

// reportEvidence gives Config.Evidence the proofs against a peer that is quarantined for wrong hashes.
func (x *Exchange) reportEvidence(a swarm.Quarantine) {
	if a.Why != swarm.FailedAttestation {
		return
	}
	proofs := x.evidence.take(peer.ID(a.Peer))
	x.workers.start(func() {
		for _, e := range proofs {
			x.cfg.Evidence(e)
		}
	})
}
