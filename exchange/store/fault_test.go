package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/opencontainers/go-digest"
)

var errFault = errors.New("injected fault")

// faultDisk is a disk on which one call fails.
type faultDisk struct {
	osDisk
	calls      int
	at         int   // the call that fails, from 1
	apply      bool  // the failing call has its full effect; otherwise none, or half of a write
	err        error // what the failing call returns
	failedOp   string
	failedFile string
}

// fault counts a call and decides whether it has its effect and what it returns.
func (d *faultDisk) fault(op, name string) (apply bool, err error) {
	if d.calls++; d.calls != d.at {
		return true, nil
	}
	d.failedOp, d.failedFile = op, name
	return d.apply, d.err
}

// mayBeIgnored reports whether the store may go on as if the failed call had worked. That is so
// for a sidecar, which can be computed again; for a file that was not removed, which Open finds;
// and for a directory that was not synced, which has either the old file or the new one.
func (d *faultDisk) mayBeIgnored() bool {
	return d.failedOp == "remove" || d.failedOp == "syncdir" || strings.Contains(filepath.Base(d.failedFile), metaExt) ||
		d.failedOp == "rename" && strings.Contains(d.failedFile, "blobs") // into trash/: deleted in place
}

func (d *faultDisk) Open(name string, flag int) (file, error) {
	apply, err := d.fault("open", name)
	if !apply {
		return nil, err
	}
	f, oerr := d.osDisk.Open(name, flag)
	if err != nil {
		if oerr == nil {
			f.Close()
		}
		return nil, err
	}
	if oerr != nil {
		return nil, oerr
	}
	return &faultFile{d, name, f}, nil
}

func (d *faultDisk) do(op, name string, f func() error) error {
	apply, err := d.fault(op, name)
	if apply {
		if ferr := f(); err == nil {
			err = ferr
		}
	}
	return err
}

func (d *faultDisk) Rename(from, to string) error {
	return d.do("rename", from, func() error { return d.osDisk.Rename(from, to) })
}

func (d *faultDisk) Remove(name string) error {
	return d.do("remove", name, func() error { return d.osDisk.Remove(name) })
}

func (d *faultDisk) SyncDir(name string) error {
	return d.do("syncdir", name, func() error { return d.osDisk.SyncDir(name) })
}

func (d *faultDisk) Free(name string) (free, total int64, err error) {
	err = d.do("free", name, func() (err error) { free, total, err = d.osDisk.Free(name); return })
	return
}

type faultFile struct {
	d    *faultDisk
	name string
	file
}

func (f *faultFile) WriteAt(b []byte, off int64) (n int, err error) {
	apply, err := f.d.fault("write", f.name)
	if !apply {
		b = b[:len(b)/2] // torn
	}
	n, werr := f.file.WriteAt(b, off)
	if err == nil {
		err = werr
	}
	return n, err
}

func (f *faultFile) Truncate(size int64) error {
	return f.d.do("truncate", f.name, func() error { return f.file.Truncate(size) })
}

func (f *faultFile) Sync() error { return f.d.do("sync", f.name, f.file.Sync) }

func (f *faultFile) Stat() (info fs.FileInfo, err error) {
	err = f.d.do("stat", f.name, func() (err error) { info, err = f.file.Stat(); return })
	return
}

func (f *faultFile) Allocate(size int64) (ok bool, err error) {
	err = f.d.do("allocate", f.name, func() (err error) { ok, err = f.file.Allocate(size); return })
	return
}

// runStory uses a store as a node does: it writes one blob in one go, one in two parts, half of a
// third with a Reset in between, and a fourth that comes without its size. Then it puts two blobs and
// deletes one. It carries out all steps, even after an error, and returns the first error. It is no
// error if the blob to delete is not there.
func runStory(s *Store, data map[string][]byte) (first error) {
	note := func(err error) {
		if first == nil {
			first = err
		}
	}
	pull := func(b []byte, end int, reset bool) {
		p, err := s.Begin(digest.FromBytes(b), int64(len(b)), smallPieces)
		if err != nil {
			note(err)
			return
		}
		defer func() { note(p.Close()) }()
		for round := 0; round == 0 || round == 1 && reset; round++ {
			for i := range end {
				piece, sum := pieceOf(p.layout, b, i)
				note(p.WritePiece(i, piece, sum, proofOf(i)))
			}
			if reset && round == 0 {
				note(p.Reset())
			}
		}
		if end == p.Pieces() {
			got, err := p.Commit(context.Background())
			note(err)
			if err == nil {
				got.Close()
			}
		}
	}
	pull(data["whole"], 4, false)
	pull(data["resumed"], 2, false)
	pull(data["resumed"], 4, false)
	pull(data["left"], 2, true)
	if spool, err := s.NewSpool(); err != nil {
		note(err)
	} else {
		_, err := spool.Write(data["spooled"])
		note(err)
		if err == nil {
			note(spool.Keep(digest.FromBytes(data["spooled"]), smallPieces))
			pull(data["spooled"], 3, false)
		}
		note(spool.Close())
	}
	note(s.Put(digest.FromBytes(data["put"]), manifestType, data["put"]))
	note(s.Put(digest.FromBytes(data["whole"]), manifestType, data["whole"]))
	if err := s.Delete(digest.FromBytes(data["whole"])); !errors.Is(err, ErrNotFound) {
		note(err)
	}
	return first
}

func storyData() map[string][]byte {
	return map[string][]byte{
		"whole": sample(1, 4*smallPieces), "resumed": sample(2, 4*smallPieces),
		"left": sample(3, 4*smallPieces), "put": sample(4, 2*smallPieces),
		"spooled": sample(5, 3*smallPieces),
	}
}

// For each call to the disk there is one run in which it fails without effect, and one in which it
// has its effect and returns an error all the same. Whatever the store then returns, it never
// hands out wrong bytes, neither at once nor after a restart or a kill, and all blobs can be
// stored again.
func TestFaults(t *testing.T) {
	data := storyData()
	count := &faultDisk{}
	s, err := open(testConfig(t.TempDir()), count)
	if err != nil {
		t.Fatal(err)
	}
	start := count.calls
	if err := runStory(s, data); err != nil {
		t.Fatal(err)
	}
	total := count.calls
	s.Close()
	if total-start < 50 {
		t.Fatalf("the test makes only %d calls", total-start)
	}
	for at := 1; at <= total; at++ {
		for _, apply := range []bool{false, true} {
			for _, kind := range []error{errFault, syscall.ENOSPC} {
				name := fmt.Sprintf("%d/apply=%v/%v", at, apply, kind)
				d := &faultDisk{at: at, apply: apply, err: kind}
				cfg := testConfig(t.TempDir())
				s, err := open(cfg, d)
				if err != nil {
					if at > start || !errors.Is(err, kind) {
						t.Fatalf("%s: open: %v", name, err)
					}
					continue // TestFailedOpenReleasesLock covers the lock
				}
				err = runStory(s, data)
				if err != nil && !errors.Is(err, kind) {
					t.Errorf("%s: %s: unexpected error: %v", name, d.failedOp, err)
				}
				if err == nil && !d.mayBeIgnored() && at > start {
					t.Errorf("%s: %s of %s failed without an error", name, d.failedOp, d.failedFile)
				}
				if errors.Is(kind, syscall.ENOSPC) && err != nil && !errors.Is(err, ErrNoSpace) && d.failedOp == "write" {
					t.Errorf("%s: got %v for a full disk", name, err)
				}
				checkBlobs(t, name+" "+d.failedOp, s, data)
				if at%2 == 0 {
					s.kill()
				} else {
					s.Close()
				}
				checkReopened(t, name+" "+d.failedOp, cfg, data)
			}
		}
	}
}

// checkBlobs checks the content of all complete blobs of an open store.
func checkBlobs(t *testing.T, name string, s *Store, data map[string][]byte) {
	t.Helper()
	for _, b := range data {
		got, err := s.Get(digest.FromBytes(b))
		if err == nil {
			wantContent(t, got, b)
			got.Close()
		} else if !errors.Is(err, ErrNotFound) {
			t.Errorf("%s: get: %v", name, err)
		}
	}
}

// checkReopened opens a directory without faults and checks that its content is right, that all
// blobs can be stored again, and that deleting them leaves no files.
func checkReopened(t *testing.T, name string, cfg Config, data map[string][]byte) {
	t.Helper()
	s, err := Open(cfg)
	if err != nil {
		t.Fatalf("%s: reopen: %v", name, err)
	}
	defer s.Close()
	checkBlobs(t, name, s, data)
	for what, b := range data {
		d := digest.FromBytes(b)
		p, err := s.Begin(d, int64(len(b)), smallPieces)
		if errors.Is(err, ErrComplete) {
			continue
		}
		if err != nil {
			t.Fatalf("%s: begin %s: %v", name, what, err)
		}
		checkHeldPieces(t, p, b)
		writePieces(t, p, b)
		got, err := p.Commit(context.Background())
		if err != nil {
			t.Fatalf("%s: commit %s: %v", name, what, err)
		}
		wantContent(t, got, b)
		got.Close()
		p.Close()
	}
	for _, b := range data {
		if err := s.Delete(digest.FromBytes(b)); err != nil {
			t.Errorf("%s: delete: %v", name, err)
		}
	}
	if u := s.Usage(); u.Bytes != 0 || u.Partials != 0 || s.unallocated != 0 {
		t.Errorf("%s: not empty: %+v", name, u)
	}
	if got := filesUnder(t, cfg.Dir); len(got) != 1 {
		t.Errorf("%s: files left: %v", name, got)
	}
}

// After a failed sync the kernel may have dropped dirty pages, so a second sync of the same
// file proves nothing. Commit must not try again.
func TestFailedSyncIsFinal(t *testing.T) {
	data := sample(1, 4*smallPieces)
	d := &faultDisk{err: errFault}
	s, err := open(testConfig(t.TempDir()), d)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	p := begin(t, s, data)
	writePieces(t, p, data)
	f, err := p.NewReader()
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	d.calls, d.at = 0, 2 // after a stat
	if _, err := p.Commit(context.Background()); !errors.Is(err, errFault) || d.failedOp != "sync" {
		t.Fatalf("commit: %v at %s", err, d.failedOp)
	}
	if _, err := p.Commit(context.Background()); !errors.Is(err, errFault) {
		t.Errorf("second commit: %v", err)
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	wantEmpty(t, s)
}

func TestFailedOpenReleasesLock(t *testing.T) {
	cfg := testConfig(t.TempDir())
	if _, err := open(cfg, &faultDisk{at: 1, err: errFault}); !errors.Is(err, errFault) {
		t.Fatal(err)
	}
	openStore(t, cfg)
	if _, err := os.Stat(cfg.Dir); err != nil {
		t.Error(err)
	}
}
