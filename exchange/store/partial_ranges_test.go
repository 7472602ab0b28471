package store

import (
	"crypto/sha256"
	"testing"
)

func TestPiecesOfRangesStayMarkedUntilForget(t *testing.T) {
	s, data := tempStore(t), sample(1, 4*kib)
	wrong := make([]byte, kib)
	p := beginSparse(t, s, data)
	d := p.Digest()
	wantInfo := func(when string, have int64, fromRanges bool) {
		t.Helper()
		if info, err := s.Stat(d); err != nil || info.Have != have || info.FromRanges != fromRanges {
			t.Fatalf("%s: %+v, %v", when, info, err)
		}
	}
	wantInfo("without pieces", 0, false)
	if err := p.WritePiece(0, wrong, sha256.Sum256(wrong), nil); err != nil {
		t.Fatal(err)
	}
	writePieces(t, p, data, 1, 3)
	s = s.reopened(t)
	wantInfo("after a restart", 3*kib, true)
	p = begin(t, s, data)
	wantInfo("after Begin", 3*kib, true)

	if err := p.Forget([]int{0, 1}); err != nil {
		t.Fatal(err)
	}
	writePieces(t, p, data, 0)
	wantInfo("after Forget", 2*kib, false)
	p.Close()
	if err := readStoredPiece(t, s, data, 3); err != nil {
		t.Error(err)
	}
	s = s.reopened(t)
	wantInfo("after the next restart", 2*kib, false)
	commitBlob(t, s, data)
	mustRead(t, s, data)
}
