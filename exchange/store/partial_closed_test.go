package store

import (
	"bytes"
	"errors"
	"io"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

func beginSparse(t testing.TB, s *Store, data []byte) *Partial {
	t.Helper()
	p, err := s.BeginSparse(digest.FromBytes(data), int64(len(data)), smallPieces)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// leavePieces stores some pieces of data as a closed partial.
func leavePieces(t testing.TB, s *Store, data []byte, pieces ...int) digest.Digest {
	t.Helper()
	p := beginSparse(t, s, data)
	writePieces(t, p, data, pieces...)
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	return p.Digest()
}

// readStoredPiece gets piece i of data with GetPiece and compares it.
func readStoredPiece(t testing.TB, s *Store, data []byte, i int) error {
	t.Helper()
	p, err := s.GetPiece(digest.FromBytes(data), i)
	if err != nil {
		return err
	}
	defer p.Close()
	want, sum := pieceOf(p.e.layout, data, i)
	got, err := io.ReadAll(io.NewSectionReader(p, int64(i)*smallPieces, int64(len(want))))
	if err == nil && (!bytes.Equal(got, want) || p.Hash != sum || !bytes.Equal(p.Proof, proofOf(i))) {
		t.Errorf("piece %d has other bytes, hash or proof", i)
	}
	return err
}

func spoilPieces(t testing.TB, s *Store, d digest.Digest, pieces ...int) {
	t.Helper()
	f, err := os.OpenFile(s.paths.partial(d), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, i := range pieces {
		if _, err := f.WriteAt([]byte("spoilt"), int64(i)*smallPieces); err != nil {
			t.Fatal(err)
		}
	}
}

func wantRoom(t testing.TB, s *Store, when string, want int64) {
	t.Helper()
	if got := s.Usage().Bytes; got != want {
		t.Errorf("%s: %d bytes are taken, want %d", when, got, want)
	}
}

func TestSparsePartialTakesTheRoomOfItsPieces(t *testing.T) {
	s := tempStore(t, func(c *Config) { c.Capacity = 12 * kib })
	old, data := sample(1, 10*kib), sample(2, 100*kib)
	commitBlob(t, s, old)
	p := beginSparse(t, s, data)
	writePieces(t, p, data, 0, 99)
	wantRoom(t, s, "with two pieces", 12*kib)
	if err := p.Reserve(); !errors.Is(err, ErrNoSpace) {
		t.Errorf("room for more than the capacity: %v", err)
	}
	mustRead(t, s, old)
	if err := s.Delete(digest.FromBytes(old)); err != nil {
		t.Fatal(err)
	}
	writePieces(t, p, data, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
	wantRoom(t, s, "with twelve pieces", 12*kib)
	b, sum := pieceOf(p.layout, data, 11)
	if err := p.WritePiece(11, b, sum, nil); !errors.Is(err, ErrNoSpace) {
		t.Errorf("a piece beyond the capacity: %v", err)
	}
	wantRoom(t, s.reopened(t), "after a restart", 12*kib)
}

func TestSparsePartialBecomesWhole(t *testing.T) {
	for name, reserve := range map[string]bool{"piece by piece": false, "with room for all": true} {
		t.Run(name, func(t *testing.T) {
			s, data := tempStore(t), sample(1, 4*kib-1)
			leavePieces(t, s, data, 0, 3)
			p := beginSparse(t, s, data)
			defer p.Close()
			if reserve {
				if err := p.Reserve(); err != nil {
					t.Fatal(err)
				}
				wantRoom(t, s, "reserved", 4*kib-1)
			}
			writePieces(t, p, data, 2, 1)
			b, err := p.Commit(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close()
			wantContent(t, b, data)
			wantRoom(t, s, "complete", 4*kib-1)
		})
	}
}

// A kill leaves the same files as versions that kept the room of the whole blob.
func TestUnfinishedBlobGivesItsRoomBack(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *Store, *Partial) *Store{
		"closed": func(_ *testing.T, s *Store, p *Partial) *Store { p.Close(); return s },
		"killed": func(t *testing.T, s *Store, _ *Partial) *Store { s.kill(); return openStore(t, s.cfg) },
	} {
		t.Run(name, func(t *testing.T) {
			s, data := tempStore(t), sample(1, 1024*kib)
			p := begin(t, s, data)
			writePieces(t, p, data, 1, 500)
			wantRoom(t, s, "open", 1024*kib)
			s = end(t, s, p)
			wantRoom(t, s, name, 2*kib)
			if info, err := os.Stat(s.paths.partial(p.Digest())); err != nil || bytesOnDisk(info) > 256*kib {
				t.Errorf("the file still has its disk blocks: %v", err)
			}
			if err := errors.Join(readStoredPiece(t, s, data, 1), readStoredPiece(t, s, data, 500)); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestPartialsAreEvictedByLastUse(t *testing.T) {
	s := tempStore(t)
	c := newClock(s)
	c.t = c.t.Add(-30 * 24 * time.Hour)
	leavePieces(t, s, sample(1, 10*kib), 0, 1, 2, 3, 4)
	c.tick()
	unused := leavePieces(t, s, sample(2, 10*kib), 0, 1, 2, 3, 4)
	c.tick()
	commitBlob(t, s, sample(3, 10*kib))
	c.t = c.t.Add(time.Hour)
	if err := readStoredPiece(t, s, sample(1, 10*kib), 4); err != nil {
		t.Fatal(err)
	}
	s.cfg.Capacity, s.cfg.LowWater = 20*kib, 0
	s = s.reopened(t)
	var evicted []digest.Digest
	s.OnEvict(func(d digest.Digest) { evicted = append(evicted, d) })
	leavePieces(t, s, sample(4, 10*kib), 0)
	if got := present(s, 10*kib, 4); !slices.Equal(got, []int{1, 3, 4}) || !slices.Equal(evicted, []digest.Digest{unused}) {
		t.Errorf("kept %v, evicted %v", got, evicted)
	}
	commitBlob(t, s, sample(5, 10*kib))
	if got := present(s, 10*kib, 5); !slices.Equal(got, []int{1, 4, 5}) {
		t.Errorf("kept %v", got)
	}
}

func TestGetPieceOfOpenAndClosedPartial(t *testing.T) {
	s, data := tempStore(t), sample(1, 4*kib-1)
	leavePieces(t, s, data, 3)
	p := beginSparse(t, s, data)
	writePieces(t, p, data, 1)
	for _, step := range []func(){func() {}, func() { p.Close() }, func() { s = s.reopened(t) }} {
		step()
		for i := -1; i <= 4; i++ {
			if err := readStoredPiece(t, s, data, i); (i == 1 || i == 3) != (err == nil) || err != nil && !errors.Is(err, ErrNotFound) {
				t.Errorf("piece %d: %v", i, err)
			}
		}
	}
}

func TestDamagedPiecesOfClosedPartialAreDropped(t *testing.T) {
	s, data := tempStore(t), sample(1, 10*kib)
	d := leavePieces(t, s, data, 1, 2, 3)
	spoilPieces(t, s, d, 1, 3)
	if err := readStoredPiece(t, s, data, 1); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a damaged piece: %v", err)
	}
	if _, left := s.ListPieces(d); !slices.Equal(left, []int{2}) {
		t.Errorf("pieces %v are left", left)
	}
	if err := os.Remove(s.paths.partial(d)); err != nil {
		t.Fatal(err)
	}
	if err := readStoredPiece(t, s, data, 2); !errors.Is(err, ErrNotFound) {
		t.Errorf("a piece of a deleted file: %v", err)
	}
	wantEmpty(t, s)
}

func TestUncheckedPieceIsHashedBeforeItIsUsed(t *testing.T) {
	for name, size := range map[string]int{"one piece": kib, "several": 3 * kib} {
		t.Run(name, func(t *testing.T) {
			s, data := tempStore(t), sample(1, size)
			spoilPieces(t, s, leavePieces(t, s, data), 0)
			p := beginSparse(t, s, data)
			defer p.Close()
			if _, err := p.ReadAt(make([]byte, 1), 100); !errors.Is(err, ErrCorrupt) {
				t.Errorf("read: %v", err)
			}
			if err := p.Verify(t.Context()); !errors.Is(err, ErrCorrupt) {
				t.Errorf("verify: %v", err)
			}
			if dropped, err := p.DropDamaged(); err != nil || !slices.Equal(dropped, []int{0}) {
				t.Fatalf("dropped %v: %v", dropped, err)
			}
			writePieces(t, p, data, 0)
			if err := p.Verify(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestClosedPartialsHaveNoOpenFiles(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("counts the files in /proc")
	}
	count := func() int { open, _ := os.ReadDir("/proc/self/fd"); return len(open) }
	const n = 200
	s := tempStore(t)
	before := count()
	for i := range uint64(n) {
		leavePieces(t, s, sample(i, 2*kib), 1)
		if err := readStoredPiece(t, s, sample(i, 2*kib), 1); err != nil {
			t.Fatal(err)
		}
	}
	if grown := count() - before; grown > n/10 {
		t.Errorf("%d partial blobs keep %d files open", n, grown)
	}
}
