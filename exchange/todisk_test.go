package exchange

import (
	"context"
	"errors"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/internal/fetch"
)

// Fetch reports progress and returns when the blob is on disk, or at once if it is there already.
func TestFetch(t *testing.T) {
	data, d := content(8<<20, 21)
	o := newOrigin(data)
	n := startNode(t, nodeConfig{origin: o})
	var last int64
	for range 2 {
		last = 0
		err := n.Fetch(t.Context(), want(d, int64(len(data))), func(b int64) {
			if b < last {
				t.Errorf("%d bytes after %d", b, last)
			}
			last = b
		})
		if _, ok := n.Stat(testRepository, d); err != nil || !ok || last != int64(len(data)) {
			t.Fatalf("%v, on disk %v, %d bytes reported", err, ok, last)
		}
	}
	if o.sent.Load() != int64(len(data)) {
		t.Errorf("origin sent %s copies", copies(o, data))
	}
}

// A fetch ends with its context if nobody else wants the blob, and goes on if somebody reads it.
func TestFetchCancelled(t *testing.T) {
	data, d := content(16<<20, 22)
	o := newOrigin(data)
	n := startNode(t, nodeConfig{origin: o})
	for _, reads := range []bool{false, true} {
		gate := make(chan struct{})
		o.mu.Lock()
		o.gate, o.before = gate, 4<<20 // the fetch does not end before its context does
		o.mu.Unlock()
		ctx, cancel := context.WithCancel(t.Context())
		err := n.Fetch(ctx, want(d, int64(len(data))), func(b int64) {
			if b < 2<<20 {
				return
			}
			if reads {
				w := wantPart(d, len(data), 0, 1)
				w.Extent = fetch.RangesThenPreheat
				h, err := n.Open(t.Context(), w)
				if err != nil {
					t.Error(err)
					return
				}
				t.Cleanup(func() { _ = h.Close() })
			}
			cancel()
		})
		if !errors.Is(err, context.Canceled) {
			t.Fatalf("Fetch: %v", err)
		}
		if reads {
			close(gate)
		}
		testkit.Eventually(t, "end of the fetch", func() bool { return len(n.Status().Pulls) == 0 && o.open.Load() == 0 })
		if _, ok := n.Stat(testRepository, d); ok != reads {
			t.Errorf("with a reader: %v; complete: %v", reads, ok)
		}
		cancel()
	}
}

// A node without credentials gets a private blob from a peer that has it, never from the origin,
// and stores it under its private name.
func TestFetchPrivateFromPeers(t *testing.T) {
	data, d := content(8<<20, 23)
	o := newOrigin(data)
	o.auth = "Basic good"
	nodes := []*node{startNode(t, nodeConfig{origin: o}), startNode(t, nodeConfig{origin: o})}
	mesh(t, nodes...)
	w := want(d, int64(len(data)))
	w.Authorization = "Basic good"
	if err := nodes[0].Fetch(t.Context(), w, nil); err != nil {
		t.Fatal(err)
	}
	w.Authorization, w.Private, w.From = "", true, fetch.Peers
	if err := nodes[1].Fetch(t.Context(), w, nil); err != nil {
		t.Fatal(err)
	}
	if _, public := nodes[1].Stat(testRepository, d); public {
		t.Error("the blob is public there")
	}
	if o.sent.Load() != int64(len(data)) {
		t.Errorf("origin sent %s copies", copies(o, data))
	}
	lone := startNode(t, nodeConfig{origin: o})
	if err := lone.Fetch(t.Context(), w, nil); !errors.Is(err, ErrNoProvider) {
		t.Errorf("without peers: %v", err)
	}
}
