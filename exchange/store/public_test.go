package store

import (
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/blobid"
)

func TestPublicMarkSurvivesRestart(t *testing.T) {
	data := sample(1, 3*smallPieces)
	name, err := Scoped("a.example", digest.SHA512.FromBytes(data))
	if err != nil {
		t.Fatal(err)
	}
	begin := func(t *testing.T, s *Store) *Partial {
		p, err := s.Begin(name, int64(len(data)), smallPieces)
		if err != nil {
			t.Fatal(err)
		}
		writeFilePieces(t, p, data)
		return p
	}
	put := func(t *testing.T, s *Store) {
		if err := s.Put(name, "", data); err != nil {
			t.Fatal(err)
		}
	}
	for about, row := range map[string]struct {
		store  func(*testing.T, *Store)
		public bool
	}{
		"not marked": {put, false},
		"marked before it is begun": {func(t *testing.T, s *Store) {
			s.MarkPublic(name)
			put(t, s)
		}, false},
		"complete": {func(t *testing.T, s *Store) {
			put(t, s)
			s.MarkPublic(name)
		}, true},
		"partial": {func(t *testing.T, s *Store) {
			begin(t, s)
			s.MarkPublic(name)
		}, true},
		"marked while it arrives": {func(t *testing.T, s *Store) {
			p := begin(t, s)
			s.MarkPublic(name)
			if err := p.Verify(t.Context()); err != nil {
				t.Fatal(err)
			}
			b, err := p.Commit(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			b.Close()
		}, true},
		"marked after the last index": {func(t *testing.T, s *Store) {
			c := newClock(s)
			put(t, s)
			c.t = c.t.Add(writtenBackAfter)
			s.saveIndex(anyChange)
			c.t = c.t.Add(time.Second)
			s.MarkPublic(name)
			s.entries[name].inIndex = true // as after a kill, Close writes no index
		}, true},
	} {
		t.Run(about, func(t *testing.T) {
			s := tempStore(t)
			row.store(t, s)
			s = s.reopened(t)
			if info, err := s.Stat(s.NameOf(blobid.Of(name))); err != nil || info.Public != row.public {
				t.Errorf("public is %v, want %v; error: %v", info.Public, row.public, err)
			}
		})
	}
}
