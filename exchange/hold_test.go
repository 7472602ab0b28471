package exchange

import (
	"errors"
	"testing"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fetch"
)

func TestFetchEvictsNoBlobOfTheSameHold(t *testing.T) {
	first, a := content(1<<20, 71)
	second, b := content(1<<20, 72)
	n := startNode(t, nodeConfig{origin: newOrigin(first, second), capacity: 3 << 19})
	wants := []fetch.Request{want(a, 1<<20), want(b, 1<<20)}
	ctx, release := n.Hold(t.Context())
	defer release()
	if err := n.Fetch(ctx, wants[0], nil); err != nil {
		t.Fatal(err)
	}
	if err := n.Reserve(ctx, wants[:1]); err != nil {
		t.Errorf("room for the blob that is there: %v", err)
	}
	if err := n.Reserve(ctx, wants); !errors.Is(err, store.ErrNoSpace) {
		t.Errorf("room for both: %v", err)
	}
	if err := n.Fetch(ctx, wants[1], nil); !errors.Is(err, store.ErrNoSpace) {
		t.Errorf("the second blob: %v", err)
	}
}

func TestRefusedCopyIsNoFaultOfTheDisk(t *testing.T) {
	pulled, a := content(4<<20, 73)
	copied, b := content(1<<20, 74)
	o := newOrigin(pulled, copied)
	host, seed := startNode(t, nodeConfig{origin: o}), startNode(t, nodeConfig{origin: o, seed: true, capacity: 9 << 19})
	host.mustPull(want(b, 1<<20), copied)
	if err := seed.Fetch(t.Context(), want(a, 4<<20), nil); err != nil {
		t.Fatal(err)
	}
	mesh(t, host, seed)
	defer seed.st.ExpectCopy(nameOf(b))()
	if err := seed.Copy(t.Context(), host.host.ID(), Used{Origin: testRef, Digest: b, Size: 1 << 20}); !errors.Is(err, store.ErrNoSpareRoom) {
		t.Errorf("the copy: %v", err)
	}
	if _, kept := seed.Stat(testRepository, a); !kept || seed.storage.disk.err != nil {
		t.Errorf("the pulled blob is kept: %v; the disk: %v", kept, seed.storage.disk.err)
	}
}
