package store

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testlog"
)

// damageByte flips one bit of a file, in the byte whose offset is at. If quiet is set, the file
// keeps its mtime, as after a fault of the disk.
func damageByte(t *testing.T, name string, at int64, quiet bool) {
	t.Helper()
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1
	if _, err := f.WriteAt(b, at); err != nil {
		t.Fatal(err)
	}
	mtime := info.ModTime()
	if !quiet {
		mtime = mtime.Add(time.Second)
	}
	if err := os.Chtimes(name, mtime, mtime); err != nil {
		t.Fatal(err)
	}
}

func TestDamagedPieceIsNotServed(t *testing.T) {
	data := sample(1, 5*smallPieces)
	d := digest.FromBytes(data)
	for _, row := range []struct {
		name   string
		damage func(t *testing.T, s *Store) *Store
	}{
		{"while the store is closed", func(t *testing.T, s *Store) *Store {
			s.Close()
			damageByte(t, s.paths.blob(d), 3*smallPieces+1, true)
			return openStore(t, s.cfg)
		}},
		{"while the store is open", func(t *testing.T, s *Store) *Store {
			damageByte(t, s.paths.blob(d), 3*smallPieces+1, false)
			return s
		}},
		{"without a trace, just after a read", func(t *testing.T, s *Store) *Store {
			damageByte(t, s.paths.blob(d), 3*smallPieces+1, true)
			return s
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := tempStore(t)
			commitBlob(t, s, data)
			mustRead(t, s, data)
			s = row.damage(t, s)
			evicted := 0
			s.OnEvict(func(digest.Digest) { evicted++ })
			b, err := s.Get(d)
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close()
			buf := make([]byte, smallPieces)
			if _, err := b.ReadAt(buf, 0); err != nil {
				t.Errorf("a good piece: %v", err)
			}
			if n, err := b.ReadAt(buf, 3*smallPieces-10); n != 0 || !errors.Is(err, ErrCorrupt) {
				t.Errorf("a damaged piece: %d bytes, %v", n, err)
			}
			if _, err := s.Get(d); !errors.Is(err, ErrNotFound) || evicted != 1 {
				t.Errorf("get of the damaged blob: %v, OnEvict called %d times", err, evicted)
			}
			if err := b.Check(3*smallPieces, 1); !errors.Is(err, ErrCorrupt) {
				t.Errorf("second check: %v", err)
			}
			if evicted != 1 || s.Scrub().Corrupt != 1 {
				t.Errorf("OnEvict called %d times, %d corrupt blobs counted", evicted, s.Scrub().Corrupt)
			}
			commitBlob(t, s, data) // while the damaged one is still open
			mustRead(t, s, data)
			if _, err := b.ReadAt(buf, 0); !errors.Is(err, ErrCorrupt) {
				t.Errorf("read of a file that another pull has written to: %v", err)
			}
		})
	}
}

// After a blob was found damaged, only its bad pieces have to be written again, even if the store
// was restarted or killed in between.
func TestDamagedBlobKeepsGoodPieces(t *testing.T) {
	data := sample(1, 5*smallPieces)
	d := digest.FromBytes(data)
	for name, restart := range map[string]func(t *testing.T, s *Store) *Store{
		"at once":         func(_ *testing.T, s *Store) *Store { return s },
		"after a restart": func(t *testing.T, s *Store) *Store { return s.reopened(t) },
		"after a kill":    func(t *testing.T, s *Store) *Store { s.kill(); return openStore(t, s.cfg) },
	} {
		t.Run(name, func(t *testing.T) {
			s := tempStore(t)
			commitBlob(t, s, data)
			s = s.reopened(t)
			damageByte(t, s.paths.blob(d), 3*smallPieces+1, true)
			b, err := s.Get(d)
			if err != nil {
				t.Fatal(err)
			}
			if err := b.Check(3*smallPieces, 1); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("check: %v", err)
			}
			b.Close()
			if i, err := s.Stat(d); err != nil || i.Complete || i.InUse {
				t.Errorf("stat: %+v, %v", i, err)
			}
			s = restart(t, s)
			p := begin(t, s, data)
			defer p.Close()
			if got := heldPieces(p); !slices.Equal(got, []int{0, 1, 2, 4}) {
				t.Errorf("held %v", got)
			}
			if p.Proof(0) != nil {
				t.Error("a piece of a damaged blob has a proof")
			}
			writePieces(t, p, data, 3)
			got, err := p.Commit(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			wantContent(t, got, data)
			got.Close()
			if u := s.Usage(); u.Bytes != int64(len(data)) {
				t.Errorf("usage: %+v", u)
			}
		})
	}
}

// A damaged blob is taken out of use while one call to the disk fails. Whichever call that is, the
// blob is not served afterwards and can be stored again.
func TestDiskFaultsWithDamagedBlob(t *testing.T) {
	testlog.To(t)
	data := map[string][]byte{"x": sample(1, 4*smallPieces)}
	d := digest.FromBytes(data["x"])
	for at := 1; ; at++ {
		for _, apply := range []bool{false, true} {
			disk := &faultDisk{apply: apply, err: errFault}
			s, err := open(testConfig(t.TempDir()), disk)
			if err != nil {
				t.Fatal(err)
			}
			commitBlob(t, s, data["x"])
			damageByte(t, s.paths.blob(d), 1, false)
			disk.calls, disk.at = 0, at
			b, err := s.Get(d)
			if err != nil {
				t.Fatal(err)
			}
			if err := b.Check(0, 1); !errors.Is(err, ErrCorrupt) {
				t.Errorf("check: %v", err)
			}
			b.Close()
			if _, err := s.Get(d); !errors.Is(err, ErrNotFound) {
				t.Errorf("call %d, %s, apply=%v: get: %v", at, disk.failedOp, apply, err)
			}
			s.kill()
			checkReopened(t, "rot", s.cfg, data)
			if disk.failedOp == "" {
				if at < 5 {
					t.Errorf("only %d calls", at-1)
				}
				return
			}
		}
	}
}
