package store

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

// externalStore opens a store with an external directory that has the given blobs.
func externalStore(t *testing.T, change func(*Config), blobs ...[]byte) *Store {
	t.Helper()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "blobs", "sha256"), 0o700); err != nil {
		t.Fatal(err)
	}
	s := tempStore(t, func(c *Config) {
		c.ExternalDir = dir
		if change != nil {
			change(c)
		}
	})
	for _, b := range blobs {
		writeExternal(t, s, b)
	}
	return s
}

func writeExternal(t *testing.T, s *Store, data []byte) {
	t.Helper()
	if err := os.WriteFile(s.external.path(digest.FromBytes(data)), data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A blob in the external directory is not served before Adopt. After it, it is served only under
// the name that Adopt was given.
func TestAdopt(t *testing.T) {
	data := sample(1, 5*smallPieces)
	d := digest.FromBytes(data)
	s := externalStore(t, nil, data)
	private, err := Scoped("registry.example", d)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []digest.Digest{d, private} {
		if _, err := s.Get(name); !errors.Is(err, ErrNotFound) {
			t.Errorf("get before Adopt: %v", err)
		}
	}
	if len(s.List()) != 0 {
		t.Error("external blobs are listed before Adopt")
	}
	for _, again := range []bool{false, true} {
		if err := s.Adopt(private); err != nil {
			t.Fatalf("adopt, second time %v: %v", again, err)
		}
	}
	if _, err := s.Get(d); !errors.Is(err, ErrNotFound) {
		t.Errorf("get of a private blob by its digest: %v", err)
	}
	if _, err := s.Begin(private, int64(len(data)), smallPieces); !errors.Is(err, ErrComplete) {
		t.Errorf("begin: %v", err)
	}
	for range 2 { // the second time after a restart
		b, err := s.Get(private)
		if err != nil {
			t.Fatal(err)
		}
		wantContent(t, b, data)
		b.Close()
		if u := s.Usage(); u.Bytes != 0 || u.External != int64(len(data)) || u.Blobs != 1 {
			t.Errorf("usage: %+v", u)
		}
		if got := filesUnder(t, filepath.Join(s.cfg.Dir, "blobs")); len(got) != 1 {
			t.Errorf("files: %v", got)
		}
		s = s.reopened(t)
	}
	if err := s.Delete(private); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(s.external.path(d)); err != nil {
		t.Errorf("Delete removed the external file: %v", err)
	}
}

func TestAdoptRefuses(t *testing.T) {
	good, bad := sample(1, 3*smallPieces), sample(2, 3*smallPieces)
	s := externalStore(t, nil, good)
	d := digest.FromBytes(bad)
	if err := os.WriteFile(s.external.path(d), good, 0o600); err != nil {
		t.Fatal(err)
	}
	linked := digest.FromBytes(sample(3, 1))
	if err := os.Symlink(s.external.path(d), s.external.path(linked)); err != nil {
		t.Fatal(err)
	}
	for name, row := range map[string]struct {
		d    digest.Digest
		want error
	}{
		"absent":      {digest.FromString("absent"), ErrNotFound},
		"a link":      {linked, ErrNotFound},
		"other bytes": {d, ErrNotFound},
		"no digest":   {"x", ErrInvalid},
		"file":        {File(nil), ErrNotFound},
	} {
		if err := s.Adopt(row.d); !errors.Is(err, row.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	p := begin(t, s, bad)
	defer p.Close()
	if err := s.Adopt(d); !errors.Is(err, ErrInUse) {
		t.Errorf("while it arrives: %v", err)
	}
	if err := tempStore(t).Adopt(digest.FromBytes(good)); !errors.Is(err, ErrNotFound) {
		t.Errorf("without an external directory: %v", err)
	}
	if len(s.List()) != 1 {
		t.Errorf("listed: %+v", s.List())
	}
}

// If the file of an external blob is deleted or damaged, the blob leaves the store. Blobs that
// were opened before stay readable.
func TestExternalFileGone(t *testing.T) {
	data := sample(1, 3*smallPieces)
	d := digest.FromBytes(data)
	for name, row := range map[string]func(t *testing.T, s *Store){
		"found at get": func(*testing.T, *Store) {},
		"found by Run": func(t *testing.T, s *Store) { s.syncExternal(t.Context()) },
		"found at open": func(t *testing.T, s *Store) {
			s.Close()
			again, err := Open(s.cfg)
			if err != nil {
				t.Fatal(err)
			}
			if len(again.List()) != 0 {
				t.Error("a deleted external blob is listed")
			}
			again.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := externalStore(t, nil, data)
			if err := s.Adopt(d); err != nil {
				t.Fatal(err)
			}
			b, err := s.Get(d)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.Remove(s.external.path(d)); err != nil {
				t.Fatal(err)
			}
			got := make([]byte, len(data))
			if _, err := b.ReadAt(got, 0); err != nil || !slices.Equal(got, data) {
				t.Errorf("read of the open blob: %v", err)
			}
			b.Close()
			row(t, s)
			if b, err := s.Get(d); err == nil {
				b.Close()
				t.Error("get returns a deleted blob")
			}
		})
	}
	t.Run("damaged", func(t *testing.T) {
		s := externalStore(t, nil, data)
		if err := s.Adopt(d); err != nil {
			t.Fatal(err)
		}
		damageByte(t, s.external.path(d), smallPieces, false)
		b, err := s.Get(d)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.Check(0, b.Size()); !errors.Is(err, ErrCorrupt) {
			t.Errorf("check: %v", err)
		}
		b.Close()
		if _, err := s.Stat(d); !errors.Is(err, ErrNotFound) {
			t.Errorf("stat: %v", err)
		}
		if _, err := os.Stat(s.external.path(d)); err != nil {
			t.Errorf("the external file is gone: %v", err)
		}
	})
}

// Once a blob has been in the external directory for a while, the store deletes its own copy,
// unless the blob is pinned or in use.
func TestOwnCopyOfExternalBlobIsDeleted(t *testing.T) {
	s := externalStore(t, func(c *Config) { c.Capacity = 30 * kib })
	c := newClock(s)
	moved, pinned, used := sample(1, 5*kib), sample(2, 5*kib), sample(3, 5*kib)
	for _, data := range [][]byte{moved, pinned, used, sample(4, 5*kib)} {
		commitBlob(t, s, data)
	}
	mustPin(t, s, "pin", time.Time{}, digest.FromBytes(pinned))
	b, err := s.Get(digest.FromBytes(used))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	for _, data := range [][]byte{moved, pinned, used} {
		writeExternal(t, s, data)
	}
	s.syncExternal(t.Context())
	if u := s.Usage(); u.Bytes != 20*kib || u.External != 0 {
		t.Errorf("at once: %+v", u)
	}
	c.t = c.t.Add(externalMinAge + time.Minute)
	s.syncExternal(t.Context())
	if u := s.Usage(); u.Bytes != 15*kib || u.External != 5*kib {
		t.Errorf("later: %+v", u)
	}
	for range 2 {
		mustRead(t, s, moved)
		s = s.reopened(t)
	}
}

// The content store of a containerd that has not pulled anything yet can be used, an empty directory
// cannot.
func TestContentDirIsRecognized(t *testing.T) {
	dir := t.TempDir()
	if _, err := openContentDir(dir); err == nil {
		t.Error("an empty directory is accepted")
	}
	if err := os.Mkdir(filepath.Join(dir, "ingest"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := openContentDir(dir); err != nil {
		t.Error(err)
	}
}

func TestEmptyContentDirOfContainerd2IsRecognized(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "io.containerd.content.v1.content")
	if _, err := openContentDir(dir); err == nil {
		t.Error("a missing directory is accepted")
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := openContentDir(dir); err != nil {
		t.Error(err)
	}
}

func TestOwnCopyOutlastsADamagedExternalFile(t *testing.T) {
	for name, replace := range map[string]func(*Store, context.Context){
		"right after the pull": func(s *Store, ctx context.Context) { s.borrowExternal(ctx) },
		"later":                (*Store).syncExternal,
	} {
		t.Run(name, func(t *testing.T) {
			data := sample(1, 4*kib)
			s := externalStore(t, nil, data)
			c, d := newClock(s), mustCache(t, s, data)
			c.t = c.t.Add(2 * externalMinAge)
			damageByte(t, s.external.path(d), 3*kib, false)
			replace(s, t.Context())
			wantRoom(t, s, "beside the damaged file", 4*kib)
			mustRead(t, s, data)

			writeExternal(t, s, data)
			if err := os.Chtimes(s.external.path(d), time.Time{}, time.Unix(1, 0)); err != nil {
				t.Fatal(err)
			}
			replace(s, t.Context())
			wantRoom(t, s, "beside the repaired file", 0)
			mustRead(t, s, data)
		})
	}
}
