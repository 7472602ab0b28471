package store

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

// clock is the time that a store sees instead of the real one. Tests move it.
type clock struct{ t time.Time }

func newClock(s *Store) *clock {
	c := &clock{time.Now()}
	s.now = func() time.Time { return c.t }
	return c
}

func (c *clock) tick() { c.t = c.t.Add(time.Second) }

// present returns the numbers of those samples, from 1 to n, that the store has, complete or not.
func present(s *Store, size, n int) (out []int) {
	for i := 1; i <= n; i++ {
		if _, err := s.Stat(digest.FromBytes(sample(uint64(i), size))); err == nil {
			out = append(out, i)
		}
	}
	return out
}

const kib = 1 << 10

func TestEvictLeastRecentlyUsed(t *testing.T) {
	s := tempStore(t, func(c *Config) { c.Capacity = 40 * kib })
	c := newClock(s)
	var evicted []digest.Digest
	s.OnEvict(func(d digest.Digest) {
		if _, err := s.Stat(d); !errors.Is(err, ErrNotFound) { // Stat would hang if a lock were held
			t.Errorf("OnEvict called too early for %s: %v", d, err)
		}
		evicted = append(evicted, d)
	})
	for i := range 4 {
		commitBlob(t, s, sample(uint64(i+1), 10*kib))
		c.tick()
	}
	mustRead(t, s, sample(1, 10*kib)) // 2 is the least recently used now
	c.tick()
	commitBlob(t, s, sample(5, 10*kib))
	if got := present(s, 10*kib, 5); !slices.Equal(got, []int{1, 3, 4, 5}) {
		t.Errorf("kept %v", got)
	}
	if !slices.Equal(evicted, []digest.Digest{digest.FromBytes(sample(2, 10*kib))}) {
		t.Errorf("evicted %v", evicted)
	}
	if err := s.Put(digest.FromString("m"), "", []byte("m")); err != nil {
		t.Fatal(err)
	}
	if got := present(s, 10*kib, 5); !slices.Equal(got, []int{1, 4, 5}) {
		t.Errorf("kept after Put %v", got)
	}
	if u := s.Usage(); u.Bytes != 30*kib+1 || u.Blobs != 4 || u.Capacity != 40*kib {
		t.Errorf("usage %+v", u)
	}
}

func TestUseDelaysEviction(t *testing.T) {
	s := tempStore(t, func(c *Config) { c.Capacity = 20 * kib })
	c := newClock(s)
	for i := range 3 {
		commitBlob(t, s, sample(uint64(i+1), 10*kib))
		c.tick()
		s.Use(digest.FromBytes(sample(1, 10*kib)))
		c.tick()
	}
	if got := present(s, 10*kib, 3); !slices.Equal(got, []int{1, 3}) {
		t.Errorf("kept %v", got)
	}
}

func TestNeverEvictInUse(t *testing.T) {
	s := tempStore(t, func(c *Config) { c.Capacity = 30 * kib })
	c := newClock(s)
	commitBlob(t, s, sample(1, 10*kib))
	b, err := s.Get(digest.FromBytes(sample(1, 10*kib)))
	if err != nil {
		t.Fatal(err)
	}
	c.tick()
	p := begin(t, s, sample(2, 10*kib))
	c.tick()
	commitBlob(t, s, sample(3, 10*kib))
	if _, err := s.Begin(digest.FromString("big"), 11*kib, kib); !errors.Is(err, ErrNoSpace) {
		t.Errorf("begin of a blob that fits only without those in use: %v", err)
	}
	if got := present(s, 10*kib, 3); !slices.Equal(got, []int{1, 2, 3}) {
		t.Errorf("a refused Begin evicted blobs: kept %v", got)
	}
	q := begin(t, s, sample(4, 10*kib))
	if got := present(s, 10*kib, 4); !slices.Equal(got, []int{1, 2, 4}) {
		t.Errorf("kept %v", got)
	}
	b.Close()
	r := begin(t, s, sample(5, 10*kib))
	if got := present(s, 10*kib, 5); !slices.Equal(got, []int{2, 4, 5}) {
		t.Errorf("kept after close %v", got)
	}
	for _, p := range []*Partial{p, q, r} {
		p.Close()
	}
}

func TestCommittedBlobStaysWhilePartialIsOpen(t *testing.T) {
	s := tempStore(t, func(c *Config) { c.Capacity = 10 * kib })
	data := sample(1, 10*kib)
	p := begin(t, s, data)
	writePieces(t, p, data)
	b, err := p.Commit(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	b.Close()
	if _, err := s.Begin(digest.FromString("x"), 1, 1); !errors.Is(err, ErrNoSpace) {
		t.Errorf("got %v", err)
	}
	p.Close()
	q, err := s.Begin(digest.FromString("x"), 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	q.Close()
}

func TestLRUSurvivesRestart(t *testing.T) {
	s := tempStore(t)
	c := newClock(s)
	c.t = c.t.Add(-time.Hour)
	for i := range 3 {
		commitBlob(t, s, sample(uint64(i+1), 10*kib))
	}
	for _, i := range []uint64{2, 3, 1} {
		c.t = c.t.Add(10 * time.Minute) // more than stampUseEvery, so that the order is recorded
		mustRead(t, s, sample(i, 10*kib))
	}
	s.cfg.Capacity = 20 * kib
	s = s.reopened(t) // Open evicts down to the lower capacity
	if got := present(s, 10*kib, 3); !slices.Equal(got, []int{1, 3}) {
		t.Errorf("kept %v", got)
	}
}

// fullDisk is a disk of 100 MiB on which only free bytes are left.
type fullDisk struct {
	osDisk
	free int64
}

func (d *fullDisk) Free(string) (int64, int64, error) { return d.free, 100 << 20, nil }

func TestMinFree(t *testing.T) {
	for _, row := range []struct {
		name     string
		minFree  int64
		free     int64
		need     int64
		want     error
		wantKept bool
	}{
		{"plenty", 0, math.MaxInt64 / 2, 10 * kib, nil, true},
		{"5 percent by default, just enough", 0, 5<<20 + 10*kib, 10 * kib, nil, true},
		{"one byte short: unused blobs are evicted", 0, 5<<20 + 10*kib - 1, 10 * kib, nil, false},
		{"too short even without unused blobs", 0, 5 << 20, 30 * kib, ErrNoSpace, true},
		{"MinFree set", 1 << 20, 1<<20 + 10*kib, 10 * kib, nil, true},
		{"MinFree set, too little free", 1 << 20, 1 << 20, 30 * kib, ErrNoSpace, true},
		{"no MinFree", -1, 10 * kib, 10 * kib, nil, true},
		{"no MinFree, disk too small", -1, 9 * kib, 30 * kib, ErrNoSpace, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			d := &fullDisk{free: math.MaxInt64 / 2}
			cfg := testConfig(t.TempDir())
			cfg.MinFree = row.minFree
			s, err := open(cfg, d)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			commitBlob(t, s, sample(1, 10*kib))
			d.free = row.free
			p, err := s.Begin(digest.FromString("x"), row.need, kib)
			if !errors.Is(err, row.want) {
				t.Errorf("begin: %v, want %v", err, row.want)
			}
			if err == nil {
				p.Close()
			}
			if kept := present(s, 10*kib, 1) != nil; kept != row.wantKept {
				t.Errorf("idle blob kept: %v", kept)
			}
		})
	}
}

// sparseDisk cannot reserve blocks, like some file systems.
type sparseDisk struct{ fullDisk }

type sparseFile struct{ file }

func (d *sparseDisk) Open(name string, flag int) (file, error) {
	f, err := d.fullDisk.Open(name, flag)
	return sparseFile{f}, err
}

func (f sparseFile) Allocate(size int64) (bool, error) { return false, f.Truncate(size) }

// If the file system cannot reserve blocks, the store still does not promise the same free space
// to two blobs.
func TestUnallocatedRoomIsReserved(t *testing.T) {
	d := &sparseDisk{fullDisk{free: 25 * kib}}
	s, err := open(testConfig(t.TempDir()), d)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	data := sample(1, 10*kib)
	p := begin(t, s, data)
	if _, err := s.Begin(digest.FromString("x"), 20*kib, kib); !errors.Is(err, ErrNoSpace) {
		t.Errorf("room given out twice: %v", err)
	}
	writePieces(t, p, data, 0, 1, 2, 3, 4)
	d.free -= 5 * kib
	q, err := s.Begin(digest.FromString("x"), 15*kib, kib)
	if err != nil {
		t.Fatal(err)
	}
	q.Discard()
	p.Close()
	p = begin(t, s, data) // resumed: pieces that are held need no more room
	if s.unallocated != 5*kib {
		t.Errorf("unallocated: %d", s.unallocated)
	}
	writePieces(t, p, data)
	b, err := p.Commit(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	b.Close()
	p.Close()
	if s.unallocated != 0 {
		t.Errorf("unallocated in the end: %d", s.unallocated)
	}
}

func TestDelete(t *testing.T) {
	s := tempStore(t)
	data := sample(1, 3*smallPieces)
	d := commitBlob(t, s, data)
	var evicted int
	s.OnEvict(func(digest.Digest) { evicted++ })
	b, err := s.Get(d)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Delete(d); !errors.Is(err, ErrInUse) {
		t.Errorf("delete in use: %v", err)
	}
	b.Close()
	b.Close()
	if err := s.Delete(d); err != nil {
		t.Fatal(err)
	}
	if err := s.Delete(d); !errors.Is(err, ErrNotFound) {
		t.Errorf("second delete: %v", err)
	}
	p := begin(t, s, data)
	writePieces(t, p, data, 0)
	p.Close()
	if err := s.Delete(d); err != nil {
		t.Fatal(err)
	}
	if evicted != 2 { // for the partial too
		t.Errorf("OnEvict called %d times", evicted)
	}
	wantEmpty(t, s)
}

// An eviction because of Capacity goes on to the low water mark, so that the next pulls need
// not evict.
func TestLowWater(t *testing.T) {
	s := tempStore(t, func(c *Config) { c.Capacity, c.LowWater = 100*kib, 70*kib })
	c := newClock(s)
	for i := range 10 {
		commitBlob(t, s, sample(uint64(i+1), 10*kib))
		c.tick()
	}
	if got := s.Usage().Blobs; got != 10 {
		t.Errorf("%d blobs below the capacity", got)
	}
	b, err := s.Get(digest.FromBytes(sample(1, 10*kib)))
	if err != nil {
		t.Fatal(err)
	}
	c.tick()
	commitBlob(t, s, sample(11, 10*kib))
	if got := present(s, 10*kib, 11); !slices.Equal(got, []int{1, 6, 7, 8, 9, 10, 11}) {
		t.Errorf("kept %v", got)
	}
	for i := range 3 {
		c.tick()
		commitBlob(t, s, sample(uint64(12+i), 10*kib))
	}
	if got := s.Usage().Blobs; got != 10 {
		t.Errorf("%d blobs: a pull that fits evicted some", got)
	}
	b.Close()
	// A blob larger than the low water mark fits if the capacity allows it.
	p, err := s.Begin(digest.FromString("big"), 95*kib, kib)
	if err != nil {
		t.Fatal(err)
	}
	p.Close()
}
