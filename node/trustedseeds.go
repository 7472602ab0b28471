package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/seed/copies"
)

// trustedSeeds knows which of the other seeds may get private blobs: those in --tag-peers. Any member
// can call itself a seed, and whoever knows the name of a blob can fetch it. So all other seeds are
// not even told the names. It is safe for concurrent use.
//
// Finding out who is trusted may need the network, and pulls must not wait for that. They use the
// result of the last check. A seed is not trusted before it has been checked.
type trustedSeeds struct {
	seeds *seedTable
	among func(context.Context, []peer.AddrInfo) []peer.ID // tagPeers.among
	added chan struct{}                                    // capacity 1: there is a new seed

	checking sync.Mutex // keeps an older result from overwriting a newer one
	ids      atomic.Pointer[[]peer.ID]
}

func newTrustedSeeds(seeds *seedTable, trusted tagPeers) *trustedSeeds {
	return &trustedSeeds{seeds: seeds, among: trusted.among, added: make(chan struct{}, 1)}
}

// has reports whether a seed was trusted at the last check.
func (t *trustedSeeds) has(id peer.ID) bool {
	ids := t.ids.Load()
	return ids != nil && slices.Contains(*ids, id)
}

// with returns the trusted seeds that speak a protocol, the nearest first.
func (t *trustedSeeds) with(p protocol.ID) []topology.Member {
	return slices.DeleteFunc(t.seeds.with(p), func(m topology.Member) bool { return !t.has(m.ID) })
}

// checkSoon has the seeds checked without waiting for the result.
func (t *trustedSeeds) checkSoon() {
	select {
	case t.added <- struct{}{}:
	default:
	}
}

// check finds out which seeds are trusted now, and returns the others.
func (t *trustedSeeds) check(ctx context.Context) (untrusted []peer.ID) {
	t.checking.Lock()
	defer t.checking.Unlock()
	all := t.seeds.all()
	ids := t.among(ctx, all)
	if ctx.Err() != nil {
		return nil // some seeds may not have been checked
	}
	t.ids.Store(&ids)
	for _, seed := range all {
		if !slices.Contains(ids, seed.ID) {
			untrusted = append(untrusted, seed.ID)
		}
	}
	return untrusted
}

// watch checks the seeds until stop is called. It repeats the check after each interval, because
// the files and names in --bootstrap change.
func (t *trustedSeeds) watch(interval time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-t.added:
			case <-time.After(interval):
			}
			t.check(ctx)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// untrustedSeeds implements doctor.Node.UntrustedSeeds.
func (m *mesh) untrustedSeeds(ctx context.Context) (out []topology.Member) {
	if m.cfg.Seeds.Private == config.PrivateNone {
		return nil
	}
	untrusted := m.trustedSeeds.check(ctx)
	return slices.DeleteFunc(m.seeds.with(copies.PrivateProtocol), func(seed topology.Member) bool {
		return !slices.Contains(untrusted, seed.ID)
	})
}
