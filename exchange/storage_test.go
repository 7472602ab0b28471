package exchange

import (
	"context"
	"crypto/sha256"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// An origin fetch stores no piece before the core knows that the blob is open. The core ignores
// pieces that come earlier, and does not ask for them again. A small blob whose only piece came
// too early would never be complete.
func TestFetchWaitsUntilCoreKnowsBlobIsOpen(t *testing.T) {
	st, err := store.Open(store.Config{Dir: t.TempDir(), MinFree: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	p := newPull(digest.FromString("x"), nil)
	if err := p.beginPartial(st, 1000, false); err != nil {
		t.Fatal(err)
	}
	defer p.state.disk.partial.Close()
	defer p.state.disk.closeFile()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := p.awaitOpen(ctx, 1000); !errors.Is(err, context.Canceled) {
		t.Fatalf("the fetch does not wait: %v", err)
	}
	if size := p.state.openedSize(); size != 1000 {
		t.Errorf("a fetch takes the size to be %d, and would spool an answer without a length", size)
	}
	p.state.disk.openSize = 1000
	if _, l, err := p.awaitOpen(ctx, 1000); err != nil || l.Size != 1000 {
		t.Fatalf("layout %v, %v", l, err)
	}
}

// Events of a pull that has ended do not reach the core. Otherwise the core would believe that
// the blob is still open, and would not have it opened for the next pull.
func TestEventsOfEndedPullAreDropped(t *testing.T) {
	d := digest.FromString("x")
	now, before := newPull(d, nil), newPull(d, nil)
	x := &Exchange{pulls: pulls{active: map[digest.Digest]*pull{d: now}}}
	held := swarm.Held{Digest: d, Size: 1000, Have: swarm.NewBitmap(1)}
	ev, ok := x.refresh(pullEvent{held, now})
	if _, plain := ev.(swarm.Held); !ok || !plain {
		t.Errorf("the event of the current pull is %T, %v", ev, ok)
	}
	if _, ok := x.refresh(pullEvent{held, before}); ok {
		t.Error("the event of a replaced pull passes")
	}
	now.state.phase = failed
	if _, ok := x.refresh(pullEvent{held, now}); ok {
		t.Error("the event of a failed pull passes")
	}
	if ev, ok := x.refresh(swarm.Tick{}); !ok || ev != (swarm.Tick{}) {
		t.Error("other events do not pass")
	}
}

// A complete blob cannot be evicted before the core knows that it is there. If the core heard of
// the eviction first, it would believe for ever that the blob is here.
func TestCompleteBlobStaysUntilCoreKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(1000, 1)
		st, err := store.Open(store.Config{Dir: t.TempDir(), MinFree: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		p := newPull(d, nil)
		table := newPulls()
		table.active[d] = p
		s := &storage{
			store: st, pulls: &table,
			inbox: inbox{events: make(chan swarm.Event)}, disk: diskHealth{store: st},
		}
		if err := p.beginPartial(st, int64(len(data)), false); err != nil {
			t.Fatal(err)
		}
		if err := p.state.disk.partial.FinishPiece(0, 0, data, sha256.Sum256(data), store.Step{}, nil); err != nil {
			t.Fatal(err)
		}
		go s.commit(t.Context(), p, p.state.disk.partial)
		synctest.Wait() // nobody reads the inbox yet
		if s.pulls.get(d) != nil {
			t.Fatal("the pull has not ended")
		}
		if err := st.Delete(d); !errors.Is(err, store.ErrInUse) {
			t.Errorf("before the core knows of the blob: %v", err)
		}
		if ev := <-s.events; ev != (swarm.Verified{Digest: d}) {
			t.Errorf("the core is told %+v", ev)
		}
		synctest.Wait()
		if err := st.Delete(d); err != nil {
			t.Errorf("after that: %v", err)
		}
	})
}
