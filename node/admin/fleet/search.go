package fleet

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

const (
	maxSearched    = 64 // members that one search asks
	lookupsAtOnce  = 8
	searchPatience = 1500 * time.Millisecond // for one member
	searchRetry    = 100 * time.Millisecond  // the first pause before a busy member is asked again
)

// Finder finds out whether other members have some blobs. Unlike Holders it asks only a few members,
// so that pulls can use it in a mesh of any size.
type Finder struct {
	Host host.Host
	// Likely returns the members to ask first, and whether these are all.
	Likely func() (members []peer.AddrInfo, all bool)
	// Providers calls found with the members that have announced a blob. They may have lost it
	// since, or have only a part.
	Providers func(ctx context.Context, name digest.Digest, found func([]peer.AddrInfo)) error
}

// Count returns how many blobs other members have completely.
func (f Finder) Count(ctx context.Context, blobs []fetch.Copy) int {
	if len(blobs) == 0 {
		return 0
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := &search{Finder: f, done: cancel, missing: slices.Clone(blobs), asked: map[peer.ID]bool{f.Host.ID(): true}}
	likely, all := f.Likely()
	s.ask(ctx, likely)
	for more := !all; more && ctx.Err() == nil; {
		more = s.askProviders(ctx)
	}
	s.running.Wait()
	return len(blobs) - len(s.stillMissing())
}

// search is one call of Finder.Count.
type search struct {
	Finder
	done    func() // ends the search when nothing is missing
	running sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	missing []fetch.Copy
	asked   map[peer.ID]bool
}

func (s *search) stillMissing() []fetch.Copy {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.missing)
}

// askProviders looks up the providers of a few missing blobs, and asks them about all missing
// blobs. It looks up the last blobs, because a holder of an image's top layers usually has the
// rest. It reports whether any missing blob was found.
func (s *search) askProviders(ctx context.Context) bool {
	missing := s.stillMissing()
	for _, b := range missing[max(0, len(missing)-lookupsAtOnce):] {
		s.running.Go(func() {
			_ = s.Providers(ctx, b.Name, func(found []peer.AddrInfo) { s.ask(ctx, found) }) // it fails only by its context
		})
	}
	s.running.Wait()
	return len(s.stillMissing()) < len(missing)
}

// ask asks some members in the background, unless it has asked them before.
func (s *search) ask(ctx context.Context, members []peer.AddrInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range members {
		if !s.asked[p.ID] && len(s.asked) <= maxSearched {
			s.asked[p.ID] = true
			s.running.Go(func() { s.askOne(ctx, p) })
		}
	}
}

func (s *search) askOne(ctx context.Context, p peer.AddrInfo) {
	ctx, cancel := context.WithTimeout(ctx, searchPatience)
	defer cancel()
	var m topology.Member
	m.ID, m.Addrs = p.ID, p.Addrs
	holders := make(map[fetch.Copy][]string)
	for some := range slices.Chunk(s.stillMissing(), maxBlobs) {
		a, err := s.askUntilFree(ctx, m, questionAbout(some))
		addHolders(holders, some, []Host{newHost(m, a, err)})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missing = slices.DeleteFunc(s.missing, func(b fetch.Copy) bool { return len(holders[b]) > 0 })
	if len(s.missing) == 0 {
		s.done()
	}
}

// askUntilFree repeats a question that a connected member refuses. In a rollout, a seed may get more
// than maxServed at once.
func (s *search) askUntilFree(ctx context.Context, m topology.Member, q Question) (Answer, error) {
	for pause := searchRetry; ; pause *= 2 {
		a, err := askMember(ctx, s.Host, m, q)
		if err == nil || s.Host.Network().Connectedness(m.ID) != network.Connected || !sleep.For(ctx, pause) {
			return a, err
		}
	}
}
