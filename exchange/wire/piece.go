package wire

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/blobid"
)

// Headers of the data port.
const (
	headerHash      = "Meshd-Hash"      // SHA-256 of the piece, hex
	headerAttester  = "Meshd-Attester"  // peer id, base64 without padding
	headerSignature = "Meshd-Signature" // ed25519, base64 without padding
	headerWait      = "Meshd-Wait"      // milliseconds
	headerLoad      = "Meshd-Load"      // uploads in progress or queued
)

// SignatureSize is the length of an ed25519 signature in bytes.
const SignatureSize = 64

// setBytes writes a header in base64 without padding.
func setBytes[T ~string | []byte](h http.Header, name string, value T) {
	h[name] = []string{base64.RawStdEncoding.EncodeToString([]byte(value))}
}

// getBytes reads what setBytes wrote. The length must be between least and most bytes. Errors wrap
// ErrMalformed.
func getBytes(h http.Header, name string, least, most int) ([]byte, error) {
	b, err := base64.RawStdEncoding.DecodeString(h.Get(name))
	if err != nil || len(b) < least || len(b) > most {
		return nil, fmt.Errorf("%w: %s", ErrMalformed, name)
	}
	return b, nil
}

// MaxWait is the longest time that a busy peer can make another one wait.
const MaxWait = 30 * time.Second

const piecePrefix = "/meshd/1/"

// Attestation is a signed statement that a piece has a certain hash. Attester has read the piece
// from the origin, or has the whole verified blob, and signed AttestedText.
type Attestation struct {
	Hash      swarm.Hash
	Attester  swarm.PeerID
	Signature []byte // 64 bytes
}

// AttestedText returns the text that an attester signs for a piece. It contains the blob's size,
// so that the signature is not valid for another division of the same blob into pieces.
func AttestedText(d digest.Digest, size int64, piece swarm.PieceIndex, hash swarm.Hash) []byte {
	b := append(make([]byte, 0, 192), "meshd piece 1\x00"...)
	b = append(b, d...)
	b = append(b, 0)
	b = binary.BigEndian.AppendUint64(b, uint64(size))
	b = binary.BigEndian.AppendUint32(b, uint32(piece))
	return append(b, hash[:]...)
}

// SetAttestation writes an attestation into the headers of a response.
func SetAttestation(h http.Header, a Attestation) {
	h[headerHash] = []string{hex.EncodeToString(a.Hash[:])}
	setBytes(h, headerAttester, a.Attester)
	setBytes(h, headerSignature, a.Signature)
}

// HasAttestation reports whether a response has an attestation in its headers. If not, the piece is
// still arriving at its sender, and the attestation follows it (Attestation.Proof).
func HasAttestation(h http.Header) bool { return h.Get(headerHash) != "" }

// ParseAttestation reads the attestation of a response. It does not verify the signature. Errors
// wrap ErrMalformed.
func ParseAttestation(h http.Header) (Attestation, error) {
	var a Attestation
	raw, err := hex.DecodeString(h.Get(headerHash))
	if err != nil || len(raw) != len(a.Hash) {
		return a, fmt.Errorf("%w: %s", ErrMalformed, headerHash)
	}
	copy(a.Hash[:], raw)
	id, err := getBytes(h, headerAttester, 1, MaxPeerID)
	if err != nil {
		return a, err
	}
	a.Attester = swarm.PeerID(id)
	a.Signature, err = getBytes(h, headerSignature, SignatureSize, SignatureSize)
	return a, err
}

// ProofSize is the length of what Attestation.Proof returns, in bytes: a signature, and the id of a
// node with an ed25519 identity. The mesh has no others.
const ProofSize = SignatureSize + 38

// Proof encodes an attestation without its hash: for the store, which keeps it with the piece, and for
// a response with a piece that was still arriving.
func (a Attestation) Proof() []byte {
	return append(append(make([]byte, 0, SignatureSize+len(a.Attester)), a.Signature...), a.Attester...)
}

// ParseProof decodes what Proof returned for a piece with that hash. Errors wrap ErrMalformed.
func ParseProof(hash swarm.Hash, proof []byte) (Attestation, error) {
	if len(proof) <= SignatureSize || len(proof) > SignatureSize+MaxPeerID {
		return Attestation{}, fmt.Errorf("%w: proof of %d bytes", ErrMalformed, len(proof))
	}
	return Attestation{
		Hash:      hash,
		Attester:  swarm.PeerID(proof[SignatureSize:]),
		Signature: proof[:SignatureSize:SignatureSize],
	}, nil
}

// SetBusy writes into the headers of a refusal how long the asker has to wait before its next
// request, and how busy this node is.
func SetBusy(h http.Header, wait time.Duration, load uint8) {
	h[headerWait] = []string{strconv.FormatInt(int64(wait/time.Millisecond), 10)}
	h[headerLoad] = []string{strconv.Itoa(int(load))}
	// Retry-After is for HTTP clients that do not know our headers.
	h["Retry-After"] = []string{strconv.FormatInt(int64((wait+time.Second-1)/time.Second), 10)}
}

// ParseBusy reads what SetBusy wrote. Invalid values count as zero; a wait longer than MaxWait is
// cut to MaxWait.
func ParseBusy(h http.Header) (wait time.Duration, load uint8) {
	if ms, err := strconv.ParseUint(h.Get(headerWait), 10, 32); err == nil {
		wait = min(time.Duration(ms)*time.Millisecond, MaxWait)
	}
	if n, err := strconv.ParseUint(h.Get(headerLoad), 10, 8); err == nil {
		load = uint8(n)
	}
	return wait, load
}

// HeaderProof is the header in which a request for a piece has the blobid.Proof of its sender.
const HeaderProof = "Meshd-Name-Proof"

// PiecePath returns the path in the URL under which a node's data port serves a piece.
func PiecePath(d digest.Digest, piece swarm.PieceIndex) string {
	return piecePrefix + string(blobid.Of(d)) + "/" + strconv.FormatUint(uint64(piece), 10)
}

// ParsePiecePath returns the id of a blob and the piece. It accepts only what PiecePath returns.
// Errors wrap ErrMalformed.
func ParsePiecePath(path string) (digest.Digest, swarm.PieceIndex, error) {
	rest, ok := strings.CutPrefix(path, piecePrefix)
	name, index, found := strings.Cut(rest, "/")
	d := digest.Digest(name)
	if !ok || !found || !strings.HasPrefix(name, "sha256:") {
		return "", 0, fmt.Errorf("%w: path", ErrMalformed)
	}
	if err := d.Validate(); err != nil {
		return "", 0, fmt.Errorf("%w: path: %w", ErrMalformed, err)
	}
	i, err := strconv.ParseUint(index, 10, 32)
	if err != nil || i >= maxUnit || len(index) > 1 && (index[0] == '0' || index[0] == '+') {
		return "", 0, fmt.Errorf("%w: path: piece", ErrMalformed)
	}
	return d, swarm.PieceIndex(i), nil
}
