package store

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/opencontainers/go-digest"
)

func TestEarlierReleasesRefuseNewJournals(t *testing.T) {
	head := journalHeader(digest.FromString("x"), pieceLayout{4 * kib, kib})
	if _, _, err := readHeader(bytes.NewReader(head), maxJournalDigests, "meshd-j1"); !errors.Is(err, errHeader) {
		t.Errorf("got %v", err)
	}
}

func TestJournalOfAnEarlierReleaseIsResumed(t *testing.T) {
	s, data := tempStore(t), sample(1, 4*kib)
	d := digest.FromBytes(data)
	leavePieces(t, s, data, 0, 3)
	journal, err := os.ReadFile(s.paths.journal(d))
	if err != nil {
		t.Fatal(err)
	}
	copy(journal, header{pieceLayout{4 * kib, kib}, string(d)}.append(nil, "meshd-j1"))
	if err := os.WriteFile(s.paths.journal(d), journal, 0o600); err != nil {
		t.Fatal(err)
	}
	s = s.reopened(t)
	wantRoom(t, s, "after the start", 2*kib)
	if p := begin(t, s, data); p.Held() != 2*kib {
		t.Errorf("%d bytes are left", p.Held())
	}
}
