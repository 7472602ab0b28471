package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/blobid"
)

// oldStore is a directory of format 3, with each kind of blob that a migration treats in its own way.
type oldStore struct {
	cfg   Config
	moves Moves
	data  map[digest.Digest][]byte // what the store must have afterwards
}

func at(registry string, data []byte) digest.Digest {
	name, _ := Scoped(registry, digest.FromBytes(data))
	return name
}

var (
	oldManifest   = sample(1, 100)
	oldShared     = sample(2, 2*smallPieces) // two registries have it, and a private image
	oldTwice      = sample(3, 2*smallPieces) // it has a private copy too
	oldPartial    = sample(4, 3*smallPieces)
	oldExternal   = sample(5, 2*smallPieces)
	oldPrivate    = sample(6, 2*smallPieces) // only a private image is known to have it
	oldUnrecorded = sample(7, 2*smallPieces)
)

func newOldStore(t *testing.T) *oldStore {
	t.Helper()
	dir := t.TempDir()
	o := &oldStore{cfg: testConfig(filepath.Join(dir, "store")), moves: make(Moves), data: make(map[digest.Digest][]byte)}
	o.cfg.PinsCopy = filepath.Join(dir, "pins")
	o.cfg.ExternalDir = filepath.Join(dir, "containerd")
	external := filepath.Join(o.cfg.ExternalDir, "blobs", "sha256")
	noError(t, os.MkdirAll(external, 0o700))
	noError(t, os.WriteFile(filepath.Join(external, digest.FromBytes(oldExternal).Encoded()), oldExternal, 0o600))
	s := openStore(t, o.cfg)
	noError(t, s.Put(digest.FromBytes(oldManifest), manifestType, oldManifest))
	for _, data := range [][]byte{oldShared, oldTwice, oldPrivate, oldUnrecorded} {
		noError(t, s.Put(digest.FromBytes(data), "", data))
	}
	noError(t, s.Put(at("a", oldTwice), "", oldTwice))
	noError(t, s.Adopt(digest.FromBytes(oldExternal)))
	p := begin(t, s, oldPartial)
	writePieces(t, p, oldPartial, 1)
	noError(t, p.Close())
	mustPin(t, s, "image", time.Time{}, digest.FromBytes(oldManifest), digest.FromBytes(oldShared))
	s = s.reopened(t) // so that the index has all blobs
	noError(t, s.Close())

	add := func(registry string, data []byte, public bool) {
		o.moves.Add(digest.FromBytes(data), at(registry, data), public)
		o.data[at(registry, data)] = data
	}
	for _, data := range [][]byte{oldManifest, oldShared, oldTwice, oldPartial, oldExternal} {
		add("a", data, true)
	}
	add("b", oldShared, true)
	add("c", oldShared, false)
	add("c", oldPrivate, false)
	o.data[digest.FromBytes(oldPrivate)] = oldPrivate
	o.data[digest.FromBytes(oldUnrecorded)] = oldUnrecorded
	o.cfg.Migration.Plan = func(*Store) Plan {
		moves := make(Moves)
		for from, names := range o.moves {
			moves[from] = names
		}
		return Plan{moves, []Pin{{Name: "image", Blobs: []digest.Digest{at("a", oldManifest), at("a", oldShared)}}}}
	}
	return o
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// check fails unless the store has exactly what the migration should leave.
func (o *oldStore) check(t *testing.T, s *Store) {
	t.Helper()
	if list := s.List(); len(list) != len(o.data) || !s.Migrated() {
		t.Fatalf("migrated: %v, blobs: %+v", s.Migrated(), list)
	}
	for name, data := range o.data {
		info, err := s.Stat(name)
		if err != nil || info.Public != o.moves[digest.FromBytes(data)][name] {
			t.Fatalf("%s: %+v, %v", name, info, err)
		}
		if name == at("a", oldPartial) {
			piece, err := s.GetPiece(name, 1)
			if err != nil || piece.Proof != nil || info.Have != smallPieces {
				t.Fatalf("partial: %+v, %v", info, err)
			}
			noError(t, errors.Join(piece.Check(), piece.Close()))
			continue
		}
		b, err := s.Get(name)
		noError(t, err)
		wantContent(t, b, data)
		noError(t, b.Close())
	}
	if info, _ := s.Stat(at("a", oldManifest)); info.MediaType != manifestType || !info.Pinned {
		t.Errorf("manifest: %+v", info)
	}
	if u := s.Usage(); u.External != int64(len(oldExternal)) || u.Bytes != 100+15*smallPieces {
		t.Errorf("usage: %+v", u)
	}
}

// checkDurable is check for an open store, and for the next runs, which have no plan.
func (o *oldStore) checkDurable(t *testing.T, s *Store) {
	t.Helper()
	o.check(t, s)
	s.kill()
	cfg := o.cfg
	cfg.Migration = Migration{}
	noError(t, os.Remove(s.paths.pins())) // the copy has to be right too
	s = openStore(t, cfg)
	o.check(t, s)
	o.check(t, s.reopened(t))
}

// stepDisk calls before with each change of the disk, and makes the change unless that fails.
type stepDisk struct {
	osDisk
	before func(op string) error
}

func (d stepDisk) do(op string, change func() error) error {
	if err := d.before(op); err != nil {
		return err
	}
	return change()
}

func (d stepDisk) Open(name string, flag int) (f file, err error) {
	if flag&os.O_CREATE == 0 {
		return d.osDisk.Open(name, flag)
	}
	err = d.do("create", func() (err error) { f, err = d.osDisk.Open(name, flag); return err })
	if err == nil {
		_ = d.before("write")
	}
	return f, err
}

func (d stepDisk) Rename(from, to string) error {
	return d.do("rename", func() error { return d.osDisk.Rename(from, to) })
}

func (d stepDisk) Link(from, to string) error {
	return d.do("link", func() error { return d.osDisk.Link(from, to) })
}

func (d stepDisk) Remove(name string) error {
	return d.do("remove", func() error { return d.osDisk.Remove(name) })
}

func (d stepDisk) SyncDir(string) error { return nil }

// crashAt opens a store, and ends that before a step. It returns false if there are not so many.
func crashAt(t *testing.T, cfg Config, step int) (crashed bool) {
	defer func() {
		if v := recover(); v != nil && v != errFault { //nolint:errorlint // it is the value of a panic
			panic(v)
		}
		noError(t, os.Remove(paths{cfg.Dir}.lock())) // this process still holds it
	}()
	s, err := open(cfg, stepDisk{before: func(string) error {
		if step--; step < 0 {
			crashed = true
			panic(errFault)
		}
		return nil
	}})
	noError(t, err)
	s.kill()
	return false
}

func TestMigrationSurvivesACrashAtEachStep(t *testing.T) {
	step := 0
	for crashed := true; crashed && !t.Failed(); step++ {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			o := newOldStore(t)
			crashed = crashAt(t, o.cfg, step)
			o.checkDurable(t, openStore(t, o.cfg))
		})
	}
	if step < 30 {
		t.Errorf("only %d steps", step)
	}
}

func TestMigrationWaitsForRoom(t *testing.T) {
	for name, failing := range map[string][]string{
		"no room for files":      {"create"},
		"no room in a directory": {"create", "link", "rename"},
	} {
		t.Run(name, func(t *testing.T) {
			o, full := newOldStore(t), true
			s, err := open(o.cfg, stepDisk{before: func(op string) error {
				if full && slices.Contains(failing, op) {
					return syscall.ENOSPC
				}
				return nil
			}})
			noError(t, err)
			_, err = s.Stat(at("b", oldShared))
			if canLink := !slices.Contains(failing, "link"); s.Migrated() || canLink != (err == nil) {
				t.Errorf("migrated: %v, %v", s.Migrated(), err)
			}
			full = false
			s.continueMigration()
			o.checkDurable(t, s)
		})
	}
}

// The first start may have to evict, before the pins on the disk have the new names.
func TestPinsHoldDuringMigration(t *testing.T) {
	o, full := newOldStore(t), true
	o.cfg.Capacity = 1
	s, err := open(o.cfg, stepDisk{before: func(op string) error {
		if full && op != "remove" {
			return syscall.ENOSPC
		}
		return nil
	}})
	noError(t, err)
	if err := s.makeRoom(demand{}); err == nil {
		t.Error("the pinned blobs are gone")
	}
	full = false
	s.continueMigration()
	for _, data := range [][]byte{oldManifest, oldShared} {
		if info, err := s.Stat(at("a", data)); err != nil || !info.Pinned {
			t.Errorf("%+v, %v", info, err)
		}
	}
	if len(s.held) != 0 {
		t.Errorf("still held: %v", s.held)
	}
	noError(t, s.Close())
}

// An earlier release writes the index without the public marks.
func TestPublicMarksSurviveADowngrade(t *testing.T) {
	o := newOldStore(t)
	s := openStore(t, o.cfg)
	noError(t, s.Close())
	list, err := readIndexFile(s.paths.index())
	noError(t, err)
	for i := range list {
		list[i].Public = false
	}
	text, err := encodeIndex(list)
	noError(t, errors.Join(err, os.WriteFile(s.paths.index(), text, 0o600)))
	o.checkDurable(t, openStore(t, o.cfg))
}

func TestOnlyListedRegistriesClaimBareBlobs(t *testing.T) {
	for how, find := range map[string]func(*Store, digest.Digest) bool{
		"by Stat": func(s *Store, name digest.Digest) bool { _, err := s.Stat(name); return err == nil },
		"by Data": func(s *Store, name digest.Digest) bool { _, err := s.Data(name, 1<<20); return err == nil },
		"by id":   func(s *Store, name digest.Digest) bool { return s.NameOf(blobid.Of(name)) == name },
	} {
		t.Run(how, func(t *testing.T) {
			o, listed := newOldStore(t), []string{"a"}
			o.cfg.Migration.Listed = func() []string { return listed }
			s, name := openStore(t, o.cfg), at("b", oldUnrecorded)
			isOffered := func() bool {
				return slices.ContainsFunc(s.ListForPeers(), func(i Info) bool { return i.Digest == name })
			}
			if isOffered() || find(s, name) {
				t.Error("a registry that is not listed has the blob")
			}
			listed = []string{"a", "b"}
			s.continueMigration()
			if slices.ContainsFunc(s.ListForPeers(), func(i Info) bool { return isBare(i.Digest) }) {
				t.Error("peers see a digest")
			}
			if !isOffered() || !find(s, name) {
				t.Error("a listed registry lacks the blob")
			}
			delete(o.data, digest.FromBytes(oldUnrecorded))
			o.data[name] = oldUnrecorded
			o.moves.Add(digest.FromBytes(oldUnrecorded), name, true)
			o.checkDurable(t, s)
		})
	}
}

// BenchmarkMigration opens a store with 10,000 old blobs.
func BenchmarkMigration(b *testing.B) {
	for _, recorded := range []bool{true, false} {
		b.Run(fmt.Sprint("recorded=", recorded), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				cfg, moves := testConfig(b.TempDir()), make(Moves)
				s := openStore(b, cfg)
				for i := range 10_000 {
					data := fmt.Append(nil, i)
					noError(b, s.Put(digest.FromBytes(data), "", data))
					if recorded {
						moves.Add(digest.FromBytes(data), at("a", data), true)
					}
				}
				s.now = func() time.Time { return time.Now().Add(writtenBackAfter) }
				noError(b, s.Close())
				cfg.Migration.Plan = func(*Store) Plan { return Plan{Moves: moves} }
				cfg.Migration.Listed = func() []string { return []string{"a", "b", "c", "d"} }
				b.StartTimer()
				openStore(b, cfg)
			}
		})
	}
}
