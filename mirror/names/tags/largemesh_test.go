package tags

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/mirror/names"
)

func TestTrustedNodeThatIsNoKnownMemberIsDialed(t *testing.T) {
	inSite(t, func(s *site, asker, far, _ *member) {
		asker.trust(far)
		asker.host.Peerstore().ClearAddrs(far.host.ID())
		asker.network = Libp2p{asker.host, func(peer.ID) []multiaddr.Multiaddr { return far.host.Addrs() }}
		far.knows(name, "image")
		s.run(far)
		if got := asker.Ask(s.ctx, names.Question{Name: name}); len(got) != 1 {
			t.Errorf("%+v", got)
		}
	})
}

func TestDeadHolderHoldsUpNoOther(t *testing.T) {
	inSite(t, func(s *site, asker, dead, holder *member) {
		asker.cfg.Believed = func(ctx context.Context, nodes []peer.AddrInfo) []peer.ID {
			if ids := peer.AddrInfosToIDs(nodes); !slices.Contains(ids, dead.host.ID()) {
				return ids
			}
			<-ctx.Done()
			return nil
		}
		dead.knows(name, "image")
		holder.knows(name, "image")
		s.run(dead, holder)
		start := time.Now()
		if got := asker.Ask(s.ctx, names.Question{Name: name, MaxAge: time.Hour}); len(got) != 1 || time.Since(start) > 2*youngerWait {
			t.Errorf("%+v after %v", got, time.Since(start))
		}
	})
}

func TestLargeMeshTellsOldNamesLaterAndNewsAtOnce(t *testing.T) {
	for members, retold := range map[int]bool{5000: true, 1<<31 - 1: false} {
		inSite(t, func(s *site, host, witness, _ *member) {
			old := names.TagName(app, "old")
			s.push(name)
			host.knowsDigest(old, s.push(old))
			host.trust(witness)
			host.cfg.Members = func() int { return members }
			s.run(witness, host)
			host.pull(name)
			if time.Sleep(time.Second); witness.Report(name).At.IsZero() {
				t.Errorf("%d members: news waits", members)
			}
			if time.Sleep(5000 * retellPause); witness.Report(old).At.IsZero() == retold {
				t.Errorf("%d members: the witness knows %+v", members, witness.Report(old))
			}
		})
	}
}
