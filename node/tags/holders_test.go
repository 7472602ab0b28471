package tags

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
)

// directory is what a node knows of the mesh, besides the usual trusted nodes.
type directory struct {
	holders, seeds []peer.AddrInfo
	believed       []peer.ID
	provided       sync.Map
}

func (d *directory) Provide(key digest.Digest)  { d.provided.Store(key, true) }
func (d *directory) Withdraw(key digest.Digest) { d.provided.Delete(key) }

func (d *directory) Find(_ context.Context, _ digest.Digest, found func([]peer.AddrInfo)) error {
	found(d.holders)
	return nil
}

func (d *directory) config(c Config) Config {
	c.Directory, c.Seeds = d, func() []peer.AddrInfo { return d.seeds }
	c.Believed = func(_ context.Context, nodes []peer.AddrInfo) []peer.ID {
		return slices.DeleteFunc(peer.AddrInfosToIDs(nodes), func(id peer.ID) bool { return !slices.Contains(d.believed, id) })
	}
	return c
}

func TestYoungestAnswerOfABelievedHolderWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := mocknet.New()
		defer net.Close()
		d := new(directory)
		var asker *Tags
		for i, says := range []string{"not believed", "young", "old", "usual"} {
			h, err := net.GenPeer()
			if err != nil {
				t.Fatal(err)
			}
			asker = New(d.config(Config{
				Trusted: func(context.Context) []peer.ID { return []peer.ID{h.ID()} },
				Lookup: func(context.Context, Question) (Answer, error) {
					return Answer{Digest: digest.FromString(says), At: time.Now().Add(-time.Duration(i) * time.Minute)}, nil
				},
			}), h)
			defer asker.Close()
			d.holders = append(d.holders, peer.AddrInfo{ID: h.ID()})
		}
		d.believed = peer.AddrInfosToIDs(d.holders[1:])
		if err := errors.Join(net.LinkAll(), net.ConnectAllButSelf()); err != nil {
			t.Fatal(err)
		}
		a, err := asker.Recall(t.Context(), Question{name, time.Hour, Remembered})
		if err != nil || a.Digest != digest.FromString("young") || a.From != d.holders[1].ID {
			t.Errorf("%+v, %v", a, err)
		}
	})
}

func TestTrustedSeedHearsThatATagHasMoved(t *testing.T) {
	seed, user := newMember(t), newMember(t)
	user.seeds, user.believed = []peer.AddrInfo{{ID: seed.host.ID(), Addrs: seed.host.Addrs()}}, []peer.ID{seed.host.ID()}
	if err := user.host.Connect(t.Context(), user.seeds[0]); err != nil {
		t.Fatal(err)
	}
	user.Use(name, theirs, Current)
	user.Use(name, digest.FromString("moved"), Current)
	testkit.Eventually(t, "a question for each use, and one that takes no old answer", func() bool { return seed.asked() == 3 })
}

func TestForgottenTagIsWithdrawn(t *testing.T) {
	m := newMember(t)
	for _, known := range [][]Name{{name}, {name}, nil} {
		m.Announce(func() []Name { return known })
		if _, ok := m.provided.Load(name.key()); ok != (known != nil) {
			t.Errorf("known: %v, announced: %t", known, ok)
		}
	}
}
