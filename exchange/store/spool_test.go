package store

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"
)

// smallDisk has room for size bytes of blobs. What the store notes about them takes no room.
type smallDisk struct {
	osDisk
	dir  string
	size int64
}

func (d *smallDisk) Free(string) (free, total int64, err error) {
	free = d.size
	err = filepath.WalkDir(d.dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == "lock" || slices.Contains([]string{metaExt, journalExt}, filepath.Ext(path)) {
			return err
		}
		info, err := e.Info()
		if err == nil {
			free -= info.Size()
		}
		return err
	})
	return free, d.size, err
}

// spoolStore opens a store on a disk of 100 KiB, of which 10 KiB belong to other programs.
func spoolStore(t *testing.T, capacity int64) (*Store, *smallDisk) {
	t.Helper()
	cfg := testConfig(t.TempDir())
	cfg.Capacity, cfg.MinFree = capacity, 10*kib
	d := &smallDisk{dir: cfg.Dir, size: 100 * kib}
	s, err := open(cfg, d)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s, d
}

// fillSpool writes data to a new spool in uneven parts. It returns how many bytes the spool took.
func fillSpool(t *testing.T, s *Store, data []byte) (*Spool, int, error) {
	t.Helper()
	p, err := s.NewSpool()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	for done := 0; done < len(data); {
		n, err := p.Write(data[done:min(done+1000, len(data))])
		if done += n; err != nil {
			return p, done, err
		}
	}
	return p, len(data), nil
}

// A blob that comes without its size needs room for one copy of it, from the first byte until it is
// stored.
func TestSpoolBecomesBlob(t *testing.T) {
	s, disk := spoolStore(t, 0)
	data := sample(1, 80*kib)
	p, _, err := fillSpool(t, s, data)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Keep(digest.FromBytes(data), smallPieces); err != nil {
		t.Fatal(err)
	}
	part := begin(t, s, data)
	defer part.Close()
	if free, _, _ := disk.Free(""); free != 20*kib {
		t.Errorf("%d bytes free with the blob on disk", free)
	}
	if part.Held() != 0 {
		t.Error("pieces are there before anybody has told their hashes")
	}
	copied, err := io.ReadAll(io.NewSectionReader(p, 0, int64(len(data))))
	if err != nil {
		t.Fatal(err)
	}
	writePieces(t, part, copied)
	b, err := part.Commit(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	b.Close()
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	mustRead(t, s, data)
	if u := s.Usage(); u.Bytes != 80*kib || s.unallocated != 0 {
		t.Errorf("usage %+v, %d bytes not written yet", u, s.unallocated)
	}
}

// A spool evicts blobs that nobody uses, and ends where the room of other programs begins.
func TestSpoolLeavesMinFree(t *testing.T) {
	s, disk := spoolStore(t, 0)
	commitBlob(t, s, sample(1, 30*kib))
	p, n, err := fillSpool(t, s, sample(2, 95*kib))
	if !errors.Is(err, ErrNoSpace) || n != 92_000 {
		t.Errorf("it took %d bytes, %v", n, err)
	}
	if free, _, _ := disk.Free(""); free != 100*kib-92_000 {
		t.Errorf("%d bytes free", free)
	}
	if got := present(s, 30*kib, 1); got != nil {
		t.Error("the unused blob is still there")
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	wantEmpty(t, s)
}

// A blob that is larger than the cache may pass through a spool, but does not stay.
func TestSpoolLargerThanCapacity(t *testing.T) {
	s, _ := spoolStore(t, 20*kib)
	data := sample(1, 30*kib)
	p, _, err := fillSpool(t, s, data)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Keep(digest.FromBytes(data), smallPieces); !errors.Is(err, ErrNoSpace) {
		t.Errorf("keep: %v", err)
	}
	if got, err := io.ReadAll(io.NewSectionReader(p, 0, 1<<20)); err != nil || digest.FromBytes(got) != digest.FromBytes(data) {
		t.Errorf("%d bytes left to read, %v", len(got), err)
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	wantEmpty(t, s)
}

func TestOpenRemovesSpools(t *testing.T) {
	s := tempStore(t)
	if _, _, err := fillSpool(t, s, sample(1, 30*kib)); err != nil {
		t.Fatal(err)
	}
	wantEmpty(t, s.reopened(t))
}

// Bytes that the disk has changed in a spool do not pass for the origin's.
func TestDamagedSpoolIsNotRead(t *testing.T) {
	p, _, err := fillSpool(t, tempStore(t), sample(1, 80*kib))
	if err != nil {
		t.Fatal(err)
	}
	damageByte(t, p.name, 70*kib, true)
	if n, err := io.Copy(io.Discard, io.NewSectionReader(p, 0, 80*kib)); n != 2*sumSpan || !errors.Is(err, ErrCorrupt) {
		t.Errorf("%d bytes, %v", n, err)
	}
}

// Commit stores the blob, whatever an earlier fetch has left.
func TestSpoolIsCommitted(t *testing.T) {
	data := sample(1, 3*smallPieces)
	d := digest.FromBytes(data)
	for name, before := range map[string]func(*testing.T, *Store){
		"a new blob":      func(*testing.T, *Store) {},
		"an open partial": func(t *testing.T, s *Store) { writePieces(t, begin(t, s, data), data, 1) },
		"a wrong piece":   func(t *testing.T, s *Store) { writePieces(t, begin(t, s, data), sample(2, len(data)), 1) },
		"a closed partial": func(t *testing.T, s *Store) {
			p := begin(t, s, data)
			writePieces(t, p, sample(2, len(data)), 1)
			p.Close()
		},
		"a complete blob": func(t *testing.T, s *Store) {
			if err := s.Put(d, "", data); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := tempStore(t)
			before(t, s)
			p, _, err := fillSpool(t, s, data)
			if err == nil {
				err = p.Commit(d)
			}
			if err != nil {
				t.Fatal(err)
			}
			mustRead(t, s, data)
			if used := s.Usage().Bytes; used != int64(len(data)) {
				t.Errorf("the store counts %d bytes", used)
			}
		})
	}
}

func TestSpoolWithOtherBytesIsNotCommitted(t *testing.T) {
	s := tempStore(t)
	d := digest.FromBytes(sample(1, 3*smallPieces))
	p, _, err := fillSpool(t, s, sample(2, 3*smallPieces))
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Commit(d); !errors.Is(err, ErrDigestMismatch) {
		t.Errorf("Commit: %v", err)
	}
	if info, err := s.Stat(d); err == nil {
		t.Errorf("the store has %+v", info)
	}
}

func TestSpoolsForClientsShareTheCapacity(t *testing.T) {
	s, _ := spoolStore(t, 30*kib)
	first, err := s.NewSpoolForClient(20 * kib)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.NewSpoolForClient(20 * kib); !errors.Is(err, ErrNoSpace) {
		t.Errorf("a second spool: %v", err)
	}
	first.Close()
	second, err := s.NewSpoolForClient(20 * kib)
	if err != nil {
		t.Fatalf("after the first spool has gone: %v", err)
	}
	second.Close()
}
