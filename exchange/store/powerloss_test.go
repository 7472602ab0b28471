package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	rand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/e2e/testlog"
)

// powerDisk records all calls to the disk, so that a test can simulate a power loss after any of
// them. It assumes only what POSIX guarantees: syncing a file makes its content durable, and
// syncing a directory the names in it.
type powerDisk struct {
	osDisk
	mu        sync.Mutex
	ops       []diskOp
	inodes    map[string]int // by name
	lastInode int
	promises  []promise
	read      int64 // bytes read of blobs
}

// diskOp is one call: a change of names if set is not nil, a sync of a directory if syncDir is not
// empty, a sync of a file if sync is set, else a write or truncation.
type diskOp struct {
	ino     int
	off     int64
	data    []byte // written at off
	size    int64  // of a truncation; -1 otherwise
	sync    bool
	syncDir string
	set     []dirEntry
}

// dirEntry gives a name its new inode; 0 removes the name.
type dirEntry struct {
	name string
	ino  int
}

// promise records that the store began to guarantee something (inForce), or that the guarantee
// ended. what is the name of a blob that must not be lost, or "pin". at is the number of disk
// calls before that moment.
type promise struct {
	at      int // number of calls before
	what    string
	inForce bool
}

func newPowerDisk() *powerDisk { return &powerDisk{inodes: make(map[string]int)} }

func (d *powerDisk) note(op diskOp) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ops = append(d.ops, op)
}

func (d *powerDisk) mark(what string, held bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.promises = append(d.promises, promise{len(d.ops), what, held})
}

// promisedAt returns what the store guaranteed at a certain moment: when the disk had received as
// many calls as at says.
func (d *powerDisk) promisedAt(at int) map[string]bool {
	out := make(map[string]bool)
	for _, m := range d.promises {
		if m.at <= at {
			out[m.what] = m.inForce
		}
	}
	return out
}

func (d *powerDisk) Open(name string, flag int) (file, error) {
	f, err := d.osDisk.Open(name, flag)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	ino, ok := d.inodes[name]
	if !ok {
		d.lastInode++
		ino = d.lastInode
		d.inodes[name] = ino
		d.ops = append(d.ops, diskOp{size: -1, set: []dirEntry{{name, ino}}})
	}
	if flag&os.O_TRUNC != 0 {
		d.ops = append(d.ops, diskOp{ino: ino})
	}
	return &powerFile{f, d, ino, !strings.HasSuffix(name, journalExt)}, nil
}

func (d *powerDisk) Rename(from, to string) error {
	if err := d.osDisk.Rename(from, to); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	ino := d.inodes[from]
	delete(d.inodes, from)
	d.inodes[to] = ino
	d.ops = append(d.ops, diskOp{size: -1, set: []dirEntry{{from, 0}, {to, ino}}})
	return nil
}

func (d *powerDisk) Remove(name string) error {
	if err := d.osDisk.Remove(name); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.inodes, name)
	d.ops = append(d.ops, diskOp{size: -1, set: []dirEntry{{name, 0}}})
	return nil
}

func (d *powerDisk) SyncDir(name string) error {
	d.note(diskOp{size: -1, syncDir: name})
	return nil
}

type powerFile struct {
	file
	d    *powerDisk
	ino  int
	blob bool
}

func (f *powerFile) WriteAt(b []byte, off int64) (int, error) {
	f.d.note(diskOp{ino: f.ino, off: off, data: slices.Clone(b), size: -1})
	return f.file.WriteAt(b, off)
}

func (f *powerFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.file.ReadAt(b, off)
	if f.blob {
		f.d.mu.Lock()
		f.d.read += int64(n)
		f.d.mu.Unlock()
	}
	return n, err
}

func (f *powerFile) Truncate(size int64) error {
	f.d.note(diskOp{ino: f.ino, size: size})
	return f.file.Truncate(size)
}

func (f *powerFile) Allocate(size int64) (bool, error) {
	f.d.note(diskOp{ino: f.ino, size: size})
	return f.file.Allocate(size)
}

func (f *powerFile) Sync() error { f.d.note(diskOp{ino: f.ino, size: -1, sync: true}); return nil }

// diskImage is the durable content of a disk, and the changes that may or may not have reached
// it.
type diskImage struct {
	files           map[int][]byte
	names           map[string]int
	unsyncedWrites  []diskOp // changes of files since their last sync
	unsyncedRenames []diskOp // changes of names since the last sync of their directories
}

// after returns the image after the first n calls.
func (d *powerDisk) after(n int) *diskImage {
	m := &diskImage{files: make(map[int][]byte), names: make(map[string]int)}
	for _, op := range d.ops[:n] {
		switch {
		case op.set != nil:
			m.unsyncedRenames = append(m.unsyncedRenames, diskOp{set: slices.Clone(op.set)})
		case op.syncDir != "":
			m.syncDir(op.syncDir)
		case op.sync:
			m.unsyncedWrites = slices.DeleteFunc(m.unsyncedWrites, func(w diskOp) bool {
				if w.ino == op.ino {
					m.write(w)
				}
				return w.ino == op.ino
			})
		default:
			m.unsyncedWrites = append(m.unsyncedWrites, op)
		}
	}
	return m
}

func (m *diskImage) syncDir(dir string) {
	for i := range m.unsyncedRenames {
		op := &m.unsyncedRenames[i]
		op.set = slices.DeleteFunc(op.set, func(e dirEntry) bool {
			if filepath.Dir(e.name) != dir {
				return false
			}
			m.enter(e)
			return true
		})
	}
}

func (m *diskImage) enter(e dirEntry) {
	if e.ino == 0 {
		delete(m.names, e.name)
		return
	}
	m.names[e.name] = e.ino
}

func (m *diskImage) write(op diskOp) {
	b := m.files[op.ino]
	end := max(op.off+int64(len(op.data)), op.size)
	if op.size >= 0 && int64(len(b)) > op.size {
		b = b[:op.size]
	}
	if grow := end - int64(len(b)); grow > 0 {
		b = append(b, make([]byte, grow)...)
	}
	copy(b[op.off:], op.data)
	m.files[op.ino] = b
}

// unsyncedFate is what happens to changes that were not synced when the power fails.
type unsyncedFate string

const (
	lost    unsyncedFate = "lost"    // nothing reached the disk
	named   unsyncedFate = "named"   // names reached the disk, content did not
	written unsyncedFate = "written" // content reached the disk, names did not
	most    unsyncedFate = "most"    // most changes reached it, in any order, some writes in part
	mixed   unsyncedFate = "mixed"   // half of the changes reached it, in any order, some writes in part
)

// cut simulates the power loss: it applies those of the unsynced changes that reach the disk.
func (m *diskImage) cut(f unsyncedFate, r *rand.Rand) {
	random := f == most || f == mixed
	reached := func() bool { return f == most && r.IntN(8) > 0 || f == mixed && r.IntN(2) == 0 }
	for _, op := range m.unsyncedRenames {
		if f == named || reached() {
			for _, e := range op.set {
				m.enter(e)
			}
		}
	}
	writes := slices.Clone(m.unsyncedWrites)
	if random {
		r.Shuffle(len(writes), func(i, j int) { writes[i], writes[j] = writes[j], writes[i] })
	}
	for _, op := range writes {
		if random && len(op.data) > 0 && r.IntN(6) == 0 { // torn
			from := r.IntN(len(op.data))
			op.off, op.data = op.off+int64(from), op.data[from:from+r.IntN(len(op.data)-from)]
		}
		if f == written || reached() {
			m.write(op)
		}
	}
}

// save writes the files of the image to dir, at the same relative paths as they had under old.
func (m *diskImage) save(t *testing.T, old, dir string) {
	t.Helper()
	for _, sub := range (paths{dir}).dirs() {
		if err := os.MkdirAll(sub, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for name, ino := range m.names {
		rel, err := filepath.Rel(old, name)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, rel), m.files[ino], 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// powerStory stores, resumes, pins and deletes blobs, and records in d what the store guarantees
// after each step.
func powerStory(t *testing.T, s *Store, d *powerDisk, data map[string][]byte) {
	t.Helper()
	commit := func(name string) {
		commitBlob(t, s, data[name])
		d.mark(name, true)
	}
	part := func(name string, pieces ...int) {
		p := begin(t, s, data[name])
		writePieces(t, p, data[name], pieces...)
		if name == "left" {
			if err := p.Reset(); err != nil {
				t.Fatal(err)
			}
			writePieces(t, p, data[name], 1)
		}
		if err := p.Close(); err != nil {
			t.Fatal(err)
		}
	}
	commit("whole")
	part("resumed", 2, 0)
	mustPin(t, s, "pin", time.Time{}, digest.FromBytes(data["resumed"]))
	d.mark("pin", true)
	part("left", 0, 3)
	commit("resumed")
	if err := s.Put(digest.FromBytes(data["put"]), manifestType, data["put"]); err != nil {
		t.Fatal(err)
	}
	d.mark("pin", false)
	if err := s.Unpin("pin"); err != nil {
		t.Fatal(err)
	}
	d.mark("whole", false)
	if err := s.Delete(digest.FromBytes(data["whole"])); err != nil {
		t.Fatal(err)
	}
}

// The power fails after each call to the disk in turn, and any part of the unsynced changes may be
// lost, torn or reordered. After a restart the store serves only right bytes, has all blobs and
// pins for which Commit or Pin had returned nil, and can store everything else again.
func TestPowerLoss(t *testing.T) {
	testkit.Long(t)
	losePower(t, func(call int) bool { return !isSample(call) })
}

func TestSampleOfPowerLosses(t *testing.T) { losePower(t, isSample) }

func isSample(call int) bool { return call%7 == 0 }

// losePower lets the power fail after each of the chosen calls to the disk.
func losePower(t *testing.T, chosen func(call int) bool) {
	testlog.To(t)
	data := storyData()
	d := newPowerDisk()
	cfg := testConfig(t.TempDir())
	s, err := open(cfg, d)
	if err != nil {
		t.Fatal(err)
	}
	powerStory(t, s, d, data)
	s.Close()
	if len(d.ops) < 80 {
		t.Fatalf("the test makes only %d calls", len(d.ops))
	}
	for at := range len(d.ops) + 1 {
		if !chosen(at) {
			continue
		}
		for _, f := range []unsyncedFate{lost, named, written, most, mixed} {
			seed := rand.Uint64()
			name := fmt.Sprintf("after call %d, %s, seed %d", at, f, seed)
			m := d.after(at)
			m.cut(f, rand.New(rand.NewPCG(seed, 0)))
			lostCfg := testConfig(t.TempDir())
			m.save(t, cfg.Dir, lostCfg.Dir)
			wantPromised(t, name, lostCfg, data, d.promisedAt(at))
			checkReopened(t, name, lostCfg, data)
		}
	}
}

// wantPromised checks that the store still has all that it had guaranteed before the restart.
func wantPromised(t *testing.T, name string, cfg Config, data map[string][]byte, promised map[string]bool) {
	t.Helper()
	s, err := Open(cfg)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	defer s.Close()
	for what, inForce := range promised {
		if !inForce {
			continue
		}
		if what == "pin" {
			if pins := s.Pins(); len(pins) != 1 || pins[0].Name != "pin" {
				t.Errorf("%s: pins %v", name, pins)
			}
			continue
		}
		b, err := s.Get(digest.FromBytes(data[what]))
		if err != nil {
			t.Errorf("%s: committed blob %s is lost: %v", name, what, err)
			continue
		}
		wantContent(t, b, data[what])
		b.Close()
	}
	if len(s.Pins()) > 0 { // otherwise checkReopened could not delete the blob
		if err := s.Unpin("pin"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := os.Remove(s.paths.pins()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s: %v", name, err)
	}
	_ = os.Remove(s.paths.pins() + tempExt)
}

// After a restart the store reads the pieces that an arriving blob's journal lists once, to verify
// them. Of a complete blob it reads only the pieces that are asked for.
func TestRestartReadsOnlyUnverifiedPieces(t *testing.T) {
	cfg := testConfig(t.TempDir())
	s := openStore(t, cfg)
	whole, arriving := sample(1, 8*smallPieces), sample(2, 8*smallPieces)
	commitBlob(t, s, whole)
	p := begin(t, s, arriving)
	writePieces(t, p, arriving, 1, 4, 6)
	s.kill()

	d := newPowerDisk()
	s, err := open(cfg, d)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if d.read != 0 {
		t.Errorf("open read %d bytes of blobs", d.read)
	}
	p = begin(t, s, arriving)
	defer p.Close()
	if want := int64(3 * smallPieces); d.read != want {
		t.Errorf("begin read %d bytes instead of %d", d.read, want)
	}
	d.read = 0
	writePieces(t, p, arriving)
	b, err := p.Commit(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	b.Close()
	if want := 2 * int64(len(arriving)); d.read != want { // for the digest, and after the sync
		t.Errorf("commit read %d bytes instead of %d", d.read, want)
	}

	b, err = s.Get(digest.FromBytes(whole))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if _, err := b.ReadAt(make([]byte, 10), 5*smallPieces); err != nil {
		t.Fatal(err)
	}
	for i := range b.Pieces() {
		if _, verified := s.sums.get(b.e, i); verified != (i == 5) {
			t.Errorf("piece %d hashed: %v", i, verified)
		}
	}
}
