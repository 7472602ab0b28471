package fleet

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/blobid"
	"github.com/meshd-project/meshd/internal/fetch"
)

// In a large mesh, a seed has one blob, a provider has two, and another provider hangs.
func TestFinderCountsOnlyWhatMembersConfirm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, err := mocknet.FullMeshLinked(4)
		if err != nil {
			t.Fatal(err)
		}
		defer net.Close()
		h := net.Hosts()
		holding := func(blobs ...digest.Digest) func(context.Context, Question) Answer {
			return func(_ context.Context, q Question) Answer {
				share := &Share{}
				for _, d := range q.Blobs {
					share.Which = append(share.Which, slices.Contains(blobs, d))
				}
				return Answer{Image: share}
			}
		}
		defer Serve(h[1], holding("base"))()
		defer Serve(h[2], holding("top", blobid.Of("sha512:config")))()
		defer Serve(h[3], func(ctx context.Context, _ Question) Answer {
			<-ctx.Done()
			return Answer{}
		})()
		f := Finder{
			Host:   h[0],
			Likely: func() ([]peer.AddrInfo, bool) { return []peer.AddrInfo{{ID: h[1].ID()}}, false },
			Providers: func(_ context.Context, _ digest.Digest, found func([]peer.AddrInfo)) error {
				found([]peer.AddrInfo{{ID: h[3].ID()}, {ID: h[2].ID()}})
				return nil
			},
		}
		if got := f.Count(t.Context(), []fetch.Copy{{Name: "base"}, {Name: "top"}, {Name: "evicted"}, {Name: "sha512:config"}}); got != 3 {
			t.Errorf("found %d blobs, want 3", got)
		}
	})
}
