package preheat

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

// Scope selects the nodes that fetch an image: ScopeSeed, ScopeSeeds, ScopeAll, ScopeHere, or
// zone=NAME.
type Scope string

// Scopes without a zone. If there is no seed, the node that runs the job takes its place.
const (
	ScopeSeed  Scope = "seed"  // one seed: the node that runs the job if it is a seed, else the nearest
	ScopeSeeds Scope = "seeds" // every seed
	ScopeAll   Scope = "all"   // every node
	ScopeHere  Scope = "here"  // the node that runs the job

	scopeZone = "zone=" // followed by a name: every node of that zone
)

// Zone returns the zone of a scope that names one.
func (s Scope) Zone() (string, bool) { return strings.CutPrefix(string(s), scopeZone) }

func (s Scope) choosesSeeds() bool { return s == ScopeSeed || s == ScopeSeeds }

// Validate checks the syntax. Errors wrap ErrInvalid.
func (s Scope) Validate() error {
	if zone, ok := s.Zone(); ok && zone != "" && len(zone) <= 64 && !strings.ContainsFunc(zone, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil
	}
	switch s {
	case ScopeSeed, ScopeSeeds, ScopeAll, ScopeHere:
		return nil
	}
	return fmt.Errorf("%w: scope %.80q: want seed, seeds, zone=NAME, all or here", ErrInvalid, string(s))
}

// Member is a node of the mesh.
type Member struct {
	ID    peer.ID
	Name  string // its address, for display; "" if unknown
	Zone  string
	Seed  bool
	Addrs []multiaddr.Multiaddr
}

// CheckScope fails with ErrNoNode if a job with this scope would find no node now.
func (m *Manager) CheckScope(s Scope) error {
	_, err := s.choose(m.cfg.Self, m.cfg.Members())
	return err
}

// candidates returns the other nodes from which a scope chooses, and the zones in the scope that may
// have further ones. Every node knows all seeds, so those need no census.
func (m *Manager) candidates(ctx context.Context, s Scope) (others []Member, incomplete []string) {
	zone, inZone := s.Zone()
	if !inZone && s != ScopeAll {
		return m.cfg.Members(), nil
	}
	others, incomplete = m.cfg.Census(ctx)
	return others, slices.DeleteFunc(incomplete, func(z string) bool { return inZone && z != zone })
}

// choose returns the members in the scope: self first if it is one of them, then the others from
// the nearest to the farthest. The list others has to be in that order.
func (s Scope) choose(self Member, others []Member) ([]Member, error) {
	all := append([]Member{self}, others...)
	zone, inZone := s.Zone()
	var out []Member
	for _, m := range all {
		switch {
		case inZone && m.Zone == zone, s == ScopeAll, s.choosesSeeds() && m.Seed:
			out = append(out, m)
		}
		if s == ScopeSeed && len(out) == 1 {
			return out, nil
		}
	}
	switch {
	case len(out) > 0:
		return out, nil
	case inZone:
		return nil, fmt.Errorf("%w: no node of zone %q is known here (`meshd peers` lists the zones)", ErrNoNode, zone)
	}
	return []Member{self}, nil // also ScopeHere
}
