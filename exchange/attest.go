package exchange

import (
	"encoding/hex"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/opencontainers/go-digest"
)

// notary signs piece hashes with this node's key.
type notary struct {
	key crypto.PrivKey
	id  swarm.PeerID
}

func (n notary) attest(d digest.Digest, size int64, piece swarm.PieceIndex, hash swarm.Hash) (wire.Attestation, error) {
	sig, err := n.key.Sign(wire.AttestedText(d, size, piece, hash))
	if err != nil {
		return wire.Attestation{}, fmt.Errorf("sign piece %d of %s: %w", piece, d, err)
	}
	return wire.Attestation{Hash: hash, Attester: n.id, Signature: sig}, nil
}

// checkAttestation verifies the signature of a piece's hash.
func checkAttestation(a wire.Attestation, d digest.Digest, size int64, piece swarm.PieceIndex) error {
	if err := checkSignature(a.Attester, wire.AttestedText(d, size, piece, a.Hash), a.Signature); err != nil {
		return fmt.Errorf("piece %d of %s: %w", piece, d, err)
	}
	return nil
}

// checkSignature verifies a signature with the public key that the signer's peer id contains.
func checkSignature(signer swarm.PeerID, text, signature []byte) error {
	id, err := peer.IDFromBytes([]byte(signer))
	if err != nil {
		return fmt.Errorf("signer: %w", err)
	}
	key, err := id.ExtractPublicKey()
	if err != nil {
		return fmt.Errorf("signer %s: %w", id, err)
	}
	ok, err := key.Verify(text, signature)
	if err != nil {
		return fmt.Errorf("signer %s: %w", id, err)
	}
	if !ok {
		return fmt.Errorf("%s did not sign this", id)
	}
	return nil
}

// These limits say how much a pull remembers of a blob that did not match its digest. The pull
// needs that to prove later which peers lied.
const (
	maxDisputed = 16 << 10 // attestations, some 150 bytes each
	maxEvidence = 4        // proofs against one peer
)

// attesters has, for one pull, the peers whose attestations (signed piece hashes) it rejects,
// and the attestations that came with the blob when it failed its digest check.
type attesters struct {
	mu          sync.Mutex
	distrusted  map[swarm.PeerID]bool
	membersOnly bool
	disputed    []disputedPiece
}

// disputedPiece is the attestation of one piece of a blob that did not match its digest.
type disputedPiece struct {
	index int
	wire.Attestation
}

func (t *attesters) distrust(a swarm.Distrust) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a.Strangers {
		t.membersOnly = true
		return
	}
	if t.distrusted == nil {
		t.distrusted = make(map[swarm.PeerID]bool)
	}
	t.distrusted[a.Attester] = !a.Ends
}

// accepts reports whether the pull takes pieces that a node has attested (see swarm.Distrust).
func (t *attesters) accepts(id swarm.PeerID, isMember bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.distrusted[id] && (isMember || !t.membersOnly)
}

// dispute remembers the attestations of a blob that does not match its digest. Either an attester
// lied or the origin is corrupt. Once the right blob is here, convict finds out which.
func (t *attesters) dispute(partial *store.Partial, self swarm.PeerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range partial.Pieces() {
		if len(t.disputed) == maxDisputed {
			return
		}
		a, err := wire.ParseProof(swarm.Hash(partial.Hash(i)), partial.Proof(i))
		if err == nil && a.Attester != self {
			t.disputed = append(t.disputed, disputedPiece{i, a})
		}
	}
}

// convict compares the attestations that dispute has remembered with the hashes of the right blob.
// It returns evidence against the peers that signed wrong hashes.
func (t *attesters) convict(right *store.Partial) []Evidence {
	t.mu.Lock()
	disputed := t.disputed
	t.disputed = nil
	t.mu.Unlock()
	var out []Evidence
	against := make(map[swarm.PeerID]int)
	for _, d := range disputed {
		proven := right.Hash(d.index)
		if d.Hash == swarm.Hash(proven) {
			continue
		}
		if against[d.Attester]++; against[d.Attester] > maxEvidence {
			continue
		}
		out = append(out, Evidence{
			Time: time.Now().UTC(), Peer: peer.ID(d.Attester), Digest: right.Digest(), Size: right.Size(),
			Piece: d.index, PieceSize: right.PieceSize(),
			Signed: hex.EncodeToString(d.Hash[:]), Proven: hex.EncodeToString(proven[:]), Signature: d.Signature,
		})
	}
	return out
}
