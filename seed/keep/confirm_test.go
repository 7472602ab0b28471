package keep

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/seed/preheat"
)

// The registry has lost the tag, so a request to it would fail.
func TestConfirmUsesTheCheckOfTheSameWish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, r := readyNode(t)
		r.mu.Lock()
		clear(r.tags)
		r.mu.Unlock()
		for _, want := range []error{nil, preheat.ErrUnknown} {
			w := n.Wishes()[0]
			if err := n.Confirm(t.Context(), n.host.ID(), w.Image, w.Version); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			n.keep(t, "app:main")
		}
	})
}

func TestConfirmWaitsNeitherForGossipNorForOtherImages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{tags: map[string]digest.Digest{}}
		nodes := newNodes(t, r, 2)
		join(t, nil, nodes...)
		for i := range maxRunning {
			r.push(fmt.Sprint("hangs:", i), "one")
			nodes[0].keep(t, fmt.Sprint("hangs:", i))
		}
		time.Sleep(time.Minute)
		r.push("app:main", "one")
		nodes[0].keep(t, "app:main")
		w := nodes[0].Wishes()[maxRunning]
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		if err := nodes[1].Confirm(ctx, nodes[0].host.ID(), w.Image, w.Version); err != nil {
			t.Error(err)
		}
	})
}

func TestProblemEndsWithItsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{tags: map[string]digest.Digest{}}
		n := newNodes(t, r, 1)[0]
		n.start(t)
		n.keep(t, "app:main")
		time.Sleep(time.Hour)
		if got := n.Problems(t.Context()); len(got) != 1 || got[0].Warning {
			t.Errorf("before the push: %+v", got)
		}
		r.push("app:main", "one")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		n.Retry(ctx)
		if got := n.Problems(t.Context()); len(got) != 0 {
			t.Errorf("while the node fetches the image: %+v", got)
		}
	})
}

func TestOutageIsAFailureOnlyIfTheImageIsMissing(t *testing.T) {
	for _, missing := range []bool{false, true} {
		if p := problemOf("app", result{err: context.DeadlineExceeded, missing: missing}); p.Warning == missing {
			t.Errorf("missing %v: %+v", missing, p)
		}
	}
}
