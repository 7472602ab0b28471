package keep

import (
	"context"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/seed/preheat"
)

// The host trusts one of two seeds, and the seeds trust nobody.
func TestDigestOfAPrivateImageGoesOnlyToTrustedSeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := digest.FromString("manifest")
		image, err := preheat.ParseImage("r.example/app@"+d.String(), "")
		if err != nil {
			t.Fatal(err)
		}
		nodes := newNodes(t, &registry{tags: map[string]digest.Digest{image.String(): d}}, 3)
		host, seed, guest := nodes[0], nodes[1], nodes[2]
		for _, n := range nodes {
			n.cfg.Self.Seed = n != host
			n.cfg.Trusts = func(_ context.Context, id peer.ID) bool { return n == host && id == seed.host.ID() }
		}
		host.start(t)
		join(t, host, seed, guest)
		if _, err := host.Keep(preheat.Request{Image: image, Scope: preheat.ScopeSeeds}, true); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		if got := seed.state(); len(got) != 1 || got[0] != Ready {
			t.Errorf("the trusted seed: %v", got)
		}

		if err := seed.End(image, ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Minute)
		if got := host.Wishes(); len(got) > 0 {
			t.Errorf("the host has not heard of the end of %+v", got)
		}
		if saved, _ := os.ReadFile(guest.cfg.File); strings.Contains(string(saved), d.Encoded()) {
			t.Errorf("the other seed has learnt the digest: %s", saved)
		}
	})
}

func TestWishForTrustedNodesOutlastsTheHorizonOfOthers(t *testing.T) {
	w := Wish{Image: "r.example/app@" + digest.FromString("manifest").String(), Scope: preheat.ScopeSeeds, Version: 1, TrustedOnly: true}
	s := newSet()
	for _, m := range []message{{Horizon: 2}, {Wishes: []Wish{w}}, {Horizon: 3}} {
		s.merge(m)
	}
	if len(s.live()) != 1 {
		t.Errorf("the set has %+v", s.list())
	}
}
