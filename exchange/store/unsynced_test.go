package store

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
)

// forcedDisk counts the calls that force bytes to the disk.
type forcedDisk struct {
	osDisk
	calls, writtenOut atomic.Int64
	err               error         // of Sync and WriteOut
	gate              chan struct{} // WriteOut waits for it, unless it is nil
}

type forcedFile struct {
	file
	d *forcedDisk
}

func (d *forcedDisk) Open(name string, flag int) (file, error) {
	f, err := d.osDisk.Open(name, flag)
	return forcedFile{f, d}, err
}

func (d *forcedDisk) SyncDir(string) error { d.calls.Add(1); return nil }
func (f forcedFile) Flush()                { f.d.calls.Add(1) }
func (f forcedFile) Sync() error           { f.d.calls.Add(1); return f.d.err }

func (f forcedFile) WriteOut(_, n int64) error {
	if f.d.gate != nil {
		<-f.d.gate
	}
	f.d.writtenOut.Add(n)
	return f.d.err
}

func watchDisk(s *Store) *forcedDisk {
	d := new(forcedDisk)
	s.disk = d
	return d
}

// cacheBlob stores a blob as the pull of a client does.
func cacheBlob(t *testing.T, s *Store, data []byte) error {
	t.Helper()
	p, err := s.Begin(digest.FromBytes(data), int64(len(data)), s.cfg.PieceSize(0))
	if err != nil {
		return err
	}
	defer p.Close()
	p.Postpone(func() bool { return true })
	for i := range p.Pieces() {
		piece, sum := pieceOf(p.layout, data, i)
		if err := p.WritePiece(i, piece, sum, nil); err != nil {
			return err
		}
	}
	b, err := p.Commit(t.Context())
	if err != nil {
		return err
	}
	return b.Close()
}

func mustCache(t *testing.T, s *Store, data []byte) digest.Digest {
	t.Helper()
	if err := cacheBlob(t, s, data); err != nil {
		t.Fatal(err)
	}
	return digest.FromBytes(data)
}

func TestPostponedBlobIsSyncedLater(t *testing.T) {
	for _, cause := range []string{"time", "pin"} {
		t.Run(cause, func(t *testing.T) {
			s := tempStore(t, func(c *Config) { c.PieceSize = nil })
			disk, c := watchDisk(s), newClock(s)
			d := mustCache(t, s, make([]byte, flushStep+1))
			if s.syncDue(t.Context()); disk.calls.Load()+disk.writtenOut.Load() != 0 {
				t.Fatal("the blob was forced to the disk")
			}
			if cause == "pin" {
				mustPin(t, s, "pin", time.Time{}, d)
				disk.calls.Store(0)
			} else {
				c.t = c.t.Add(writtenBackAfter)
			}
			if s.syncDue(t.Context()); disk.calls.Load() != 2 {
				t.Errorf("%d syncs, want those of file and directory", disk.calls.Load())
			}
			if s.reopened(t).entries[d].unconfirmed.Load() {
				t.Error("a synced blob is unconfirmed after a restart")
			}
		})
	}
}

func TestPostponedBlobIsCheckedAfterPowerLoss(t *testing.T) {
	for _, finder := range []string{"Get", "Run"} {
		t.Run(finder, func(t *testing.T) {
			s := tempStore(t)
			whole, torn := sample(1, 4*smallPieces), sample(2, 4*smallPieces)
			mustCache(t, s, whole)
			d := mustCache(t, s, torn)
			s = s.reopened(t) // a restart must not forget the mark
			s.Close()
			damageByte(t, s.paths.blob(d), 3*smallPieces, false)
			s = openStore(t, s.cfg)
			if finder == "Run" {
				s.syncDue(t.Context())
			} else if _, err := s.Get(d); !errors.Is(err, ErrNotFound) {
				t.Fatalf("get: %v", err)
			}
			mustRead(t, s, whole)
			if p := begin(t, s, torn); p.Held() != 3*smallPieces {
				t.Errorf("%d bytes are left, want the three good pieces", p.Held())
			}
		})
	}
}

func TestFailedLateSyncDropsBlobAndReachesNextCommit(t *testing.T) {
	s, data := tempStore(t), sample(1, 4*smallPieces)
	disk, c := watchDisk(s), newClock(s)
	mustCache(t, s, data)
	disk.err, c.t = errFault, c.t.Add(writtenBackAfter)
	s.syncDue(t.Context())
	wantEmpty(t, s)
	if err := cacheBlob(t, s, data); !errors.Is(err, errFault) {
		t.Errorf("on the broken disk: %v", err)
	}
	disk.err = nil
	mustCache(t, s, data)
	disk.calls.Store(0)
	if mustCache(t, s, sample(2, kib)); disk.calls.Load() != 0 {
		t.Error("blobs are still synced although the disk works again")
	}
}

func TestDirtyBytesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 2 * DefaultPieceSize
		s := tempStore(t, func(c *Config) { c.PieceSize, c.MaxDirty = nil, limit })
		disk, data := watchDisk(s), make([]byte, 2*limit+maxWritingOut)
		disk.gate = make(chan struct{})
		done := make(chan error)
		go func() { done <- cacheBlob(t, s, data) }()
		synctest.Wait()
		if info, _ := s.Stat(digest.FromBytes(data)); info.Have != limit+maxWritingOut {
			t.Errorf("the store takes %d bytes while the disk hangs", info.Have)
		}
		close(disk.gate)
		if err := <-done; err != nil || disk.writtenOut.Load() != int64(len(data))-limit {
			t.Errorf("%d bytes written out: %v", disk.writtenOut.Load(), err)
		}
		disk.err = errFault
		if err := cacheBlob(t, s, sample(1, kib)); !errors.Is(err, errFault) {
			t.Errorf("on a broken disk: %v", err)
		}
		disk.err = nil
		time.Sleep(writtenBackAfter)
		if s.syncDue(t.Context()); s.unsynced.bytes != 0 {
			t.Errorf("%d bytes still count as dirty", s.unsynced.bytes)
		}
	})
}

// storeWithBorrowed returns a store that has replaced its copy of a blob by the external file.
func storeWithBorrowed(t *testing.T, data []byte) (*Store, digest.Digest) {
	t.Helper()
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		t.Skip("needs Linux")
	}
	s := externalStore(t, func(c *Config) { c.Capacity = int64(len(data)) })
	disk, d := watchDisk(s), mustCache(t, s, data)
	s.borrowExternal(t.Context())
	b, err := s.Get(d)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	writeExternal(t, s, data)
	s.borrowExternal(t.Context())
	wantContent(t, b, data)
	if _, err := os.Stat(s.paths.blob(d)); err == nil || s.Usage().Bytes != 0 || disk.calls.Load() != 0 {
		t.Fatalf("own copy: %v, %+v, %d syncs", err, s.Usage(), disk.calls.Load())
	}
	return s, d
}

func TestBorrowedBlobStaysExternal(t *testing.T) {
	data := sample(1, 4*smallPieces)
	s, _ := storeWithBorrowed(t, data)
	c := newClock(s)
	c.t = c.t.Add(externalMinAge)
	if s.reviewBorrowed(t.Context()); len(s.borrowed) != 0 || s.Usage().Bytes != 0 {
		t.Errorf("%d files are open: %+v", len(s.borrowed), s.Usage())
	}
	mustRead(t, s.reopened(t), data)
}

func TestDiscardedLayerIsCopiedBack(t *testing.T) {
	for _, fate := range []string{"kept", "damaged", "no room"} {
		t.Run(fate, func(t *testing.T) {
			data := sample(1, 4*smallPieces)
			s, d := storeWithBorrowed(t, data)
			switch fate {
			case "damaged":
				damageByte(t, s.external.path(d), smallPieces, false)
			case "no room":
				s.cfg.Capacity = 1
			}
			if err := os.Remove(s.external.path(d)); err != nil {
				t.Fatal(err)
			}
			s.syncExternal(t.Context())
			if s.reviewBorrowed(t.Context()); len(s.borrowed) != 0 {
				t.Error("the deleted file stays open")
			}
			if fate != "kept" {
				wantEmpty(t, s)
				return
			}
			mustRead(t, s, data)
			commitBlob(t, s, sample(2, len(data)))
			if u := s.Usage(); u.Blobs != 1 || u.Bytes != int64(len(data)) {
				t.Errorf("the copy is not evicted as others are: %+v", u)
			}
		})
	}
}

func TestPinnedBlobOutlastsItsExternalFile(t *testing.T) {
	data := sample(1, 4*smallPieces)
	s, d := storeWithBorrowed(t, data)
	mustPin(t, s, "pin", time.Time{}, d)
	s.copyPinned(t.Context())
	if err := os.Remove(s.external.path(d)); err != nil {
		t.Fatal(err)
	}
	s.reviewBorrowed(t.Context())
	mustRead(t, s.reopened(t), data)
}
