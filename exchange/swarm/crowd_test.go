package swarm

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// newCrowd returns a node whose client reads a blob of eight pieces, which many neighbours want too. It
// has some of the pieces.
func newCrowd(t *testing.T, pieces ...PieceIndex) (s *script, peers []PeerID) {
	for i := range DefaultConfig().Outstanding + 1 {
		peers = append(peers, PeerID(fmt.Sprintf("p%02d", i)))
	}
	s = newScript(t, peers...)
	have := NewBitmap(8)
	for _, p := range pieces {
		have.Set(p)
	}
	s.want(4 << 20)
	s.step(Reading{Digest: s.d, Reader: 1, End: 4 << 20})
	s.step(Held{Digest: s.d, Size: 4 << 20, Have: have})
	s.now = s.now.Add(time.Millisecond)
	for _, id := range peers {
		s.step(Received{From: id, Msg: Hello{Digest: s.d, Size: 4 << 20, Want: true, Have: NewBitmap(8)}})
	}
	return s, peers
}

// serves reports whether a request for a piece is served at once.
func (s *script) serves(from PeerID, p PieceIndex, xfer uint64) bool {
	return slices.Contains(s.step(PieceRequested{From: from, Digest: s.d, Piece: p, Xfer: xfer}), Action(ServePiece{Xfer: xfer}))
}

// A node of a crowd sends no more pieces at a time than it requests.
func TestCrowdSendsFewPiecesAtATime(t *testing.T) {
	s, peers := newCrowd(t, 0, 1, 2)
	for i, id := range peers[:3] {
		if served := s.serves(id, PieceIndex(i), uint64(i)); served != (i < crowdTransfers) {
			t.Errorf("request %d is served: %v", i, served)
		}
	}
	s.step(PieceServed{Xfer: 0, OK: true})
	if !s.serves(peers[2], 2, 3) {
		t.Error("a request is refused after an upload has ended")
	}
}

// The node of a crowd that reads the blob from the origin sends each piece once. If the peer that got
// it is lost, another one gets it.
func TestCrowdGetsOneCopyFromTheOrigin(t *testing.T) {
	s, peers := newCrowd(t, 0)
	s.c.blobs[s.d].origin.fetchRun(1, 7, FirstCopy)
	if !s.serves(peers[0], 0, 1) {
		t.Fatal("the first request is refused")
	}
	s.step(PieceServed{Xfer: 1, OK: true})
	if s.serves(peers[1], 0, 2) {
		t.Error("the piece is sent twice")
	}
	s.step(MemberLost{ID: peers[0]})
	if !s.serves(peers[1], 0, 3) {
		t.Error("a piece that nobody else has any more is refused")
	}
}
