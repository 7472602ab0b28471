package api

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

func TestBlobInUseIsDeletedLater(t *testing.T) {
	s, err := store.Open(store.Config{Dir: t.TempDir(), MinFree: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	data := []byte("layer")
	d := digest.FromBytes(data)
	if err := s.Put(d, "", data); err != nil {
		t.Fatal(err)
	}
	b, err := s.Get(d)
	if err != nil {
		t.Fatal(err)
	}
	a := &API{Node: &doctor.Node{Store: s}}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.deleteIdle(ended, d); !errors.Is(err, store.ErrInUse) {
		t.Errorf("while it is read: %v", err)
	}
	deleted := make(chan error, 1)
	go func() { deleted <- a.deleteIdle(t.Context(), d) }()
	_ = b.Close()
	if err := <-deleted; err != nil {
		t.Errorf("after it was read: %v", err)
	}
}

func TestBlobIsRemovedByDigestOrByName(t *testing.T) {
	data := []byte("layer")
	d := digest.FromBytes(data)
	first, _ := store.Scoped("a.example", d)
	second, _ := store.Scoped("b.example", d)
	for name, row := range map[string]struct {
		remove, pin digest.Digest
		want        error
		left        []digest.Digest
	}{
		"by digest":             {remove: d},
		"by name":               {remove: first, left: []digest.Digest{second}},
		"one copy is pinned":    {remove: d, pin: first, want: store.ErrInUse, left: []digest.Digest{first}},
		"another blob's digest": {remove: digest.FromString("other"), want: store.ErrNotFound, left: []digest.Digest{first, second}},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := store.Open(store.Config{Dir: t.TempDir(), MinFree: -1})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			err = errors.Join(s.Put(first, "", data), s.Put(second, "", data))
			if err == nil && row.pin != "" {
				err = s.Pin(store.Pin{Name: "a.example/app:1", Blobs: []digest.Digest{row.pin}})
			}
			if err != nil {
				t.Fatal(err)
			}
			a := &API{Node: &doctor.Node{Store: s}}
			if err := a.deleteCopies(row.remove); !errors.Is(err, row.want) {
				t.Errorf("got %v, want %v", err, row.want)
			}
			for _, name := range []digest.Digest{first, second} {
				if _, err := s.Stat(name); (err == nil) != slices.Contains(row.left, name) {
					t.Errorf("%s: %v", name, err)
				}
			}
		})
	}
}
