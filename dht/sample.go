package dht

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// A check asks smallSample servers. If there is a sign that nodes restart or leave, it asks
// largeSample.
const (
	smallSample = 2
	largeSample = 16
)

// check reports whether a new round is needed. It is when an eighth of the servers have failed; at
// that point about one record in 500 has lost all its servers. A round is also needed when a part
// of the mesh that was unreachable is back.
func (r *sparseRound) check(ctx context.Context) (needsRound bool) {
	neighbourLost := r.suspects.hasAny(r.neighbours)
	r.suspects.reset()
	r.neighbours = r.cfg.Neighbours()
	if (neighbourLost || r.lostShare(ctx, smallSample) > 0) && r.lostShare(ctx, largeSample) >= 1.0/8 {
		return true
	}
	return r.manyAreBack(ctx)
}

// lostShare asks n random servers, and returns the fraction of them that fail checkServer.
func (r *sparseRound) lostShare(ctx context.Context, n int) float64 {
	all := slices.DeleteFunc(slices.Collect(maps.Values(r.shares)), func(s *share) bool { return s.sent == nil })
	var sample []server
	for _, i := range rand.Perm(len(all))[:min(len(all), n)] {
		sample = append(sample, all[i].server)
	}
	lost := forEach(sample, func(id peer.ID) error { return r.checkServer(ctx, r.shares[id]) })
	return float64(len(lost)) / float64(max(len(sample), 1))
}

// checkServer fails if a server is gone, has restarted, or is no longer among the nodes that a
// search for its records asks.
func (r *sparseRound) checkServer(ctx context.Context, s *share) error {
	closer, err := r.askForCloser(ctx, s.contact, s.example.key(r.cfg.Zone))
	if err != nil {
		return err
	}
	r.space.add(closer...)
	differs, err := r.send(ctx, s.id, update{kind: compare, sum: s.sent.sum})
	if err == nil && (differs || r.space.closerThan(s.server, s.example.at) >= regionSize) {
		return errNoServer
	}
	return err
}

// manyAreBack reports whether many nodes failed in this round, and a random one of them responds again.
// Searches then end at those nodes, and miss the servers that have taken their place.
func (r *sparseRound) manyAreBack(ctx context.Context) bool {
	dropped := r.space.dropped()
	if 4*len(dropped) <= len(r.shares) {
		return false
	}
	c := dropped[rand.IntN(len(dropped))]
	_, err := r.askForCloser(ctx, c, []byte(c.id))
	return err == nil
}
