package tags

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/names"
)

// A witness drops news about a registry that it may not ask. The host remembers that, and asks the
// witness from time to time whether it may ask now. If so, the host tells the names of that
// registry again. This works whether or not the witness was restarted in between. A host that
// restarts tells all its names anyway.

// maxDropped is for how many pairs of a witness and a registry a host remembers dropped news.
const maxDropped = 64

// ability says whether a witness learns the asker's tags of a registry.
type ability string

const (
	learns     ability = "learns"      // it may ask the registry
	notAllowed ability = "not-allowed" // its operator has not allowed the registry
)

// abilityFor returns this node's ability to learn a name. It asks no registry.
func (t *Tags) abilityFor(n names.Name) ability {
	if t.cfg.Resolver.MayAskForPeer(n.Ref) {
		return learns
	}
	return notAllowed
}

// askAbility asks a witness for its ability, and what it remembers of a name.
func (t *Tags) askAbility(ctx context.Context, witness peer.ID, n names.Name) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	q := t.newQuestion(n, remembered, longestAge)
	q.AskAbility = true
	return t.send(ctx, witness, q)
}

// hasPublicVersion reports whether a report gives a version to anonymous clients.
func hasPublicVersion(rep names.Report, version names.Hash) bool {
	return slices.ContainsFunc(names.WithPins(rep), func(r names.Report) bool {
		return r.Version == version && !r.PublicAt.IsZero()
	})
}

// noteIfDropped remembers a public name that a witness lacks after it was told.
func (s *news) noteIfDropped(witness peer.ID, n names.Name, own, theirs names.Report) {
	if !own.PublicAt.IsZero() && !hasPublicVersion(theirs, own.Version) {
		s.dropped.Add(address{witness, n.Registry}, n)
	}
}

// forgetDropped forgets the nodes that are no witnesses any more. If they return, they are told all names.
func (s *news) forgetDropped(w witnesses) {
	for _, a := range s.dropped.Keys() {
		if !slices.Contains(w.trusted, a.to) && !slices.Contains(w.seeds, a.to) {
			s.dropped.Remove(a)
		}
	}
}

// retellDropped tells dropped news again once its witness can learn it, until ctx is done.
func (s *news) retellDropped(ctx context.Context) {
	for sleep.For(ctx, s.abilityInterval()) {
		var all sync.WaitGroup
		for _, a := range s.dropped.Keys() {
			all.Go(func() { s.retellIfAble(ctx, a) })
		}
		all.Wait()
	}
}

// abilityInterval grows with the mesh, so that a witness gets about one question a second for a registry.
func (s *news) abilityInterval() time.Duration {
	members := 0
	if count := s.tags.cfg.Members; count != nil {
		members = count()
	}
	return min(max(time.Duration(members)*time.Second, firstRetry), names.NewsInterval)
}

func (s *news) retellIfAble(ctx context.Context, a address) {
	n, ok := s.dropped.Peek(a)
	if !ok {
		return
	}
	if r, _ := s.tags.askAbility(ctx, a.to, n); r.Ability != learns { // send logs the error
		return
	}
	s.dropped.Remove(a)
	due := time.Now().Add(s.retellDelay())
	w := s.lookForWitnesses(ctx, witnesses{})
	for _, rec := range s.tags.cfg.Resolver.Witnessed() {
		if rec.Name.Registry != a.registry {
			continue
		}
		if slices.Contains(w.of(s.tags.cfg.Resolver.BranchOf(rec.Name), witnesses{}), a.to) {
			s.postAgain(ctx, rec, due, a.to)
		}
	}
}
