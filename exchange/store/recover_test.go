package store

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"
)

// A store whose directory is deleted while it is open can store blobs again without a restart.
func TestDeletedDirectoriesComeBack(t *testing.T) {
	s := tempStore(t)
	first, second := sample(1, 3*smallPieces), sample(2, smallPieces)
	d := digest.FromBytes(first)
	deleteDir := func() {
		t.Helper()
		if err := os.RemoveAll(s.cfg.Dir); err != nil {
			t.Fatal(err)
		}
	}
	deleteDir()
	p, err := s.Begin(d, int64(len(first)), smallPieces)
	if err != nil {
		t.Fatalf("Begin after the directory was deleted: %v", err)
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	deleteDir()
	if err := s.Put(digest.FromBytes(second), "", second); err != nil {
		t.Fatalf("Put after the directory was deleted: %v", err)
	}
	deleteDir()
	if _, err := s.Get(digest.FromBytes(second)); err == nil {
		t.Fatal("Get returns a deleted blob")
	}
	if err := s.Put(digest.FromBytes(second), "", second); err != nil {
		t.Fatalf("Put again: %v", err)
	}
}

// leavePartial leaves a closed partial that has pieces 0, 2, 4 and so on of data, and returns
// their numbers.
func leavePartial(t *testing.T, s *Store, data []byte) (even []int) {
	t.Helper()
	p := begin(t, s, data)
	for i := 0; i < p.Pieces(); i += 2 {
		even = append(even, i)
	}
	writePieces(t, p, data, even...)
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	return even
}

func heldPieces(p *Partial) (out []int) {
	for i := range p.Pieces() {
		if p.Have(i) {
			out = append(out, i)
		}
	}
	return out
}

// edit passes the content of a file to f and writes back what f returns.
func edit(t *testing.T, name string, f func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, f(b), 0o600); err != nil {
		t.Fatal(err)
	}
}

func flip(at int) func([]byte) []byte {
	return func(b []byte) []byte { b[at] ^= 0x10; return b }
}

func cut(n int) func([]byte) []byte { return func(b []byte) []byte { return b[:len(b)-n] } }

func TestResume(t *testing.T) {
	data := sample(1, 9*smallPieces+100)
	d := digest.FromBytes(data)
	rec := recordFixed + len(proofOf(0))
	for _, row := range []struct {
		name   string
		damage func(t *testing.T, data, journal string)
		want   []int // pieces that Begin still finds, of the even ones written before
	}{
		{"untouched", func(*testing.T, string, string) {}, []int{0, 2, 4, 6, 8}},
		{"torn tail", func(t *testing.T, _, j string) { edit(t, j, cut(3)) }, []int{0, 2, 4, 6}},
		{"whole record torn", func(t *testing.T, _, j string) { edit(t, j, cut(rec)) }, []int{0, 2, 4, 6}},
		{"garbage at the end", func(t *testing.T, _, j string) {
			edit(t, j, func(b []byte) []byte { return append(b, sample(3, 1000)...) })
		}, []int{0, 2, 4, 6, 8}},
		{"zeros at the end", func(t *testing.T, _, j string) {
			edit(t, j, func(b []byte) []byte { return append(b, make([]byte, 4096)...) })
		}, []int{0, 2, 4, 6, 8}},
		{"record damaged: it and all after it are lost", func(t *testing.T, _, j string) {
			edit(t, j, func(b []byte) []byte { return flip(len(b) - 2*rec - 5)(b) })
		}, []int{0, 2}},
		{"journal without records", func(t *testing.T, _, j string) {
			edit(t, j, func(b []byte) []byte { return b[:headerFixed+len(d)+4] })
		}, nil},
		{"journal header damaged", func(t *testing.T, _, j string) { edit(t, j, flip(10)) }, nil},
		{"journal empty", func(t *testing.T, _, j string) { edit(t, j, func([]byte) []byte { return nil }) }, nil},
		{"journal missing", func(t *testing.T, _, j string) { os.Remove(j) }, nil},
		{"data damaged", func(t *testing.T, f, _ string) { edit(t, f, flip(4*smallPieces+9)) }, []int{0, 2, 6, 8}},
		{"data of a missing piece damaged", func(t *testing.T, f, _ string) { edit(t, f, flip(3*smallPieces)) }, []int{0, 2, 4, 6, 8}},
		{"data cut", func(t *testing.T, f, _ string) { edit(t, f, cut(2*smallPieces)) }, nil},
		{"data missing", func(t *testing.T, f, _ string) { os.Remove(f) }, nil},
	} {
		for _, when := range []string{"closed store", "same process"} {
			t.Run(row.name+"/"+when, func(t *testing.T) {
				s := tempStore(t)
				leavePartial(t, s, data)
				want := row.want
				if when == "closed store" {
					s.Close()
					row.damage(t, s.paths.partial(d), s.paths.journal(d))
					s = openStore(t, s.cfg)
				} else {
					row.damage(t, s.paths.partial(d), s.paths.journal(d))
					if row.name == "data cut" { // the entry in memory stays, and Begin hashes what is there
						want = []int{0, 2, 4, 6}
					}
				}
				p := begin(t, s, data)
				if got := heldPieces(p); !slices.Equal(got, want) {
					t.Errorf("held %v, want %v", got, want)
				}
				checkHeldPieces(t, p, data)
				for _, i := range heldPieces(p) {
					if string(p.Proof(i)) != string(proofOf(i)) {
						t.Errorf("proof of piece %d is %q", i, p.Proof(i))
					}
				}
				writePieces(t, p, data)
				b, err := p.Commit(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				wantContent(t, b, data)
				b.Close()
				p.Close()
				if u := s.Usage(); u.Bytes != int64(len(data)) || u.Blobs != 1 {
					t.Errorf("usage %+v", u)
				}
			})
		}
	}
}

// Each time a partial is resumed and a piece written again, its journal gets another record for
// that piece. The last one counts.
func TestResumeRepeatedly(t *testing.T) {
	s := tempStore(t)
	data := sample(1, 6*smallPieces)
	d := digest.FromBytes(data)
	for i := range 6 {
		p := begin(t, s, data)
		writePieces(t, p, data, i)
		p.Close()
		edit(t, s.paths.partial(d), flip(0)) // piece 0 is damaged and has to be written again
		p = begin(t, s, data)
		writePieces(t, p, data, 0)
		p.Close()
		s = s.reopened(t)
	}
	p := begin(t, s, data)
	defer p.Close()
	if got := heldPieces(p); len(got) != 6 {
		t.Errorf("held %v", got)
	}
	checkHeldPieces(t, p, data)
}

func TestResumeOtherLayout(t *testing.T) {
	s := tempStore(t)
	data := sample(1, 4*smallPieces)
	leavePartial(t, s, data)
	p, err := s.Begin(digest.FromBytes(data), int64(len(data)), 2*smallPieces)
	if err != nil {
		t.Fatal(err)
	}
	if p.Held() != 0 {
		t.Error("pieces of another layout are kept")
	}
	p.Close()
	leavePartial(t, s, data)
	p, err = s.Begin(digest.FromBytes(data), int64(len(data))-1, smallPieces) // the size was wrong
	if err != nil {
		t.Fatal(err)
	}
	if p.Held() != 0 {
		t.Error("pieces of another size are kept")
	}
	p.Close()
	wantEmpty(t, s)
}

// Open removes the files that a crash may leave, and keeps files in blobs/ that are not the
// store's.
func TestOpenRemovesLeftovers(t *testing.T) {
	data := sample(1, 4*smallPieces)
	d := digest.FromBytes(data)
	s := tempStore(t)
	commitBlob(t, s, data)
	other := sample(2, 4*smallPieces)
	leavePartial(t, s, other)
	s.Close()
	p := s.paths
	copyFile := func(from, to string) {
		b, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(to, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	x := digest.FromString("x")
	copyFile(p.meta(d), p.meta(x))                                       // sidecar without a blob
	copyFile(p.meta(d), p.meta(x)+tempExt)                               // sidecar half written
	copyFile(p.blob(d), p.partial(x))                                    // partial without a journal
	copyFile(p.journal(digest.FromBytes(other)), p.journal(d))           // journal left by a commit
	copyFile(p.blob(d), p.partials(digest.SHA256)+"/strange")            // unknown name in partial/
	copyFile(p.blob(d), p.trash()+"/7")                                  // interrupted eviction
	copyFile(p.blob(d), p.blobs(digest.SHA256)+"/README")                // not the store's file: it stays
	copyFile(p.journal(digest.FromBytes(other)), p.journal(x)+"garbage") // unknown name in partial/
	s = openStore(t, s.cfg)
	want := []string{
		"blobs/sha256/" + d.Encoded(), "blobs/sha256/" + d.Encoded() + ".meta", "blobs/sha256/README", "lock",
		"partial/sha256/" + digest.FromBytes(other).Encoded(), "partial/sha256/" + digest.FromBytes(other).Encoded() + ".journal",
	}
	slices.Sort(want)
	got := filesUnder(t, s.cfg.Dir)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("left %v,\nwant %v", got, want)
	}
	if u := s.Usage(); u.Blobs != 1 || u.Partials != 1 || u.Bytes != 6*smallPieces {
		t.Errorf("usage %+v", u)
	}
}

// If the files of a partial were renamed to the digest of another blob, Open removes them, because
// the journal names the right digest.
func TestJournalOfOtherBlobIsRefused(t *testing.T) {
	s := tempStore(t)
	data, other := sample(1, 4*smallPieces), sample(2, 4*smallPieces)
	leavePartial(t, s, data)
	s.Close()
	a, b := digest.FromBytes(data), digest.FromBytes(other)
	for _, name := range []func(digest.Digest) string{s.paths.partial, s.paths.journal} {
		if err := os.Rename(name(a), name(b)); err != nil {
			t.Fatal(err)
		}
	}
	wantEmpty(t, openStore(t, s.cfg))
}

func TestDamagedSidecarIsRebuilt(t *testing.T) {
	data := sample(1, 5*smallPieces+3)
	d := digest.FromBytes(data)
	for _, row := range []struct {
		name   string
		damage func(t *testing.T, meta string)
	}{
		{"missing", func(t *testing.T, m string) { os.Remove(m) }},
		{"empty", func(t *testing.T, m string) { edit(t, m, func([]byte) []byte { return nil }) }},
		{"header damaged", func(t *testing.T, m string) { edit(t, m, flip(20)) }},
		{"hash damaged", func(t *testing.T, m string) { edit(t, m, flip(60)) }},
		{"sum damaged", func(t *testing.T, m string) { edit(t, m, func(b []byte) []byte { return flip(len(b) - 1)(b) }) }},
		{"cut", func(t *testing.T, m string) { edit(t, m, cut(40)) }},
		{"longer", func(t *testing.T, m string) { edit(t, m, func(b []byte) []byte { return append(b, 0) }) }},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := tempStore(t)
			commitBlob(t, s, data)
			s.Close()
			row.damage(t, s.paths.meta(d))
			s = openStore(t, s.cfg)
			mustRead(t, s, data)
			if side, err := s.readSidecar(d); err != nil || len(side.Hashes) != 6 {
				t.Errorf("sidecar was not written again: %v", err)
			}
			// If the data is damaged as well, the blob is lost.
			s.Close()
			row.damage(t, s.paths.meta(d))
			edit(t, s.paths.blob(d), flip(77))
			s = openStore(t, s.cfg)
			if _, err := s.Get(d); !errors.Is(err, ErrNotFound) {
				b, _ := s.Get(d)
				if _, err := b.ReadAt(make([]byte, 1), 77); !errors.Is(err, ErrCorrupt) {
					t.Fatalf("wrong data is served: %v", err)
				}
				b.Close()
			}
			wantEmpty(t, s)
		})
	}
}

// After a change of Config.PieceSize, stored blobs get the new piece size.
func TestPieceSizeChanges(t *testing.T) {
	s := tempStore(t)
	data := sample(1, 5*smallPieces)
	d := commitBlob(t, s, data)
	s.cfg.PieceSize = func(int64) int64 { return 2 * smallPieces }
	s = s.reopened(t)
	mustRead(t, s, data)
	if i, err := s.Stat(d); err != nil || i.PieceSize != 2*smallPieces {
		t.Errorf("piece size %d, %v", i.PieceSize, err)
	}
}
