package tags

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin"
)

// reachTimeout is how long a witness tries a registry for Coverage. It is less than askTimeout.
const reachTimeout = 4 * time.Second

// ability is a witness's reply to the question whether it learns the asker's tags of a registry.
type ability string

const (
	abilityUnknown ability = ""            // it has not replied, or is of an earlier release
	learns         ability = "learns"      // it reaches the registry, or takes the asker's word
	notAllowed     ability = "not-allowed" // its operator has not allowed the registry
	unreached      ability = "unreached"   // it may ask the registry, and gets no response
)

// Coverage says whether the witnesses learn the public tags that this host pulls from a registry.
// Only then can other hosts resolve these tags in an outage. If all lists are empty, this host needs
// no witness or has none.
type Coverage struct {
	// Covered means that each tag has a witness among Learning.
	Covered bool
	// Learning has the witnesses that reach the registry, or that trust this host.
	Learning []peer.ID
	// Unknown has the witnesses that have not told. It is set only if their replies could make the
	// registry Covered.
	Unknown []peer.ID
	// NotAllowed and Unreached have as many witnesses as have to change for the registry to be
	// Covered. They are set only if Unknown is empty.
	NotAllowed, Unreached []peer.ID
}

// Coverage asks the witnesses about a registry. Each of them that may ask the registry tries it.
func (t *Tags) Coverage(ctx context.Context, registry string) Coverage {
	self := t.network.ID()
	trusted := t.cfg.Trusted(ctx)
	if slices.Contains(trusted, self) || t.believes(ctx, self) {
		return Coverage{} // hosts with the same settings ask this one
	}
	seeds := t.cfg.Believed(ctx, t.cfg.Seeds())
	return coverageOf(t.askAbilities(ctx, registry, slices.Concat(trusted, seeds)), trusted, seeds)
}

// askAbilities asks up to maxRecalled of some nodes at once.
func (t *Tags) askAbilities(ctx context.Context, registry string, nodes []peer.ID) map[peer.ID]ability {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	nodes = ranked(registry, nodes)
	nodes = nodes[:min(len(nodes), maxRecalled)]
	replies := make([]reply, len(nodes))
	var all sync.WaitGroup
	for i, id := range nodes {
		all.Go(func() { replies[i], _ = t.send(ctx, id, question{Ability: registry}) }) // an error leaves it unknown
	}
	all.Wait()
	abilities := make(map[peer.ID]ability)
	for i, id := range nodes {
		abilities[id] = replies[i].Ability
	}
	return abilities
}

// coverageOf judges the replies of some groups of nodes. Each group gives every name askedNodes
// witnesses, so one group in which enough nodes learn the tags will do.
func coverageOf(abilities map[peer.ID]ability, groups ...[]peer.ID) (best Coverage) {
	for _, group := range groups {
		c := coverageByGroup(abilities, group)
		if c.rank() > best.rank() {
			best = c
		}
	}
	return best
}

// rank orders coverages from no witnesses to covered.
func (c Coverage) rank() int {
	switch {
	case c.Covered:
		return 3
	case len(c.Unknown) > 0:
		return 2
	case len(c.NotAllowed)+len(c.Unreached) > 0:
		return 1
	}
	return 0
}

func coverageByGroup(abilities map[peer.ID]ability, group []peer.ID) Coverage {
	var learning, unknown, refusing, cutOff []peer.ID
	for _, id := range group {
		switch abilities[id] {
		case learns:
			learning = append(learning, id)
		case notAllowed:
			refusing = append(refusing, id)
		case unreached:
			cutOff = append(cutOff, id)
		default:
			unknown = append(unknown, id)
		}
	}
	// Any askedNodes of the group may be the witnesses of a name, and one of them has to learn it.
	lacking := max(len(group)-askedNodes+1, 1) - len(learning)
	switch {
	case lacking <= 0:
		return Coverage{Covered: true, Learning: learning}
	case lacking <= len(unknown):
		return Coverage{Unknown: unknown}
	}
	lacking -= len(unknown)
	refusing = refusing[:min(lacking, len(refusing))]
	lacking -= len(refusing)
	return Coverage{NotAllowed: refusing, Unreached: cutOff[:min(lacking, len(cutOff))]}
}

// abilityFor replies to a member's question for its Coverage.
func (t *Tags) abilityFor(ctx context.Context, from peer.ID, registry string) (ability, error) {
	if origin.CheckHost(registry) != nil {
		return abilityUnknown, errMessage
	}
	registry = oci.Canonical(registry)
	switch {
	case t.believes(ctx, from):
		return learns, nil
	case !t.mayCheck(registry):
		t.turnedAway.note(registry, from) // its news may have come before this run
		return notAllowed, nil
	case t.cfg.Reaches == nil:
		return abilityUnknown, nil
	}
	release, ok := t.lookups.Try(registry)
	if !ok {
		return abilityUnknown, nil
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	if !t.cfg.Reaches(ctx, registry) {
		return unreached, nil
	}
	return learns, nil
}

// mayCheck reports whether peers may make this node ask a registry about tags.
func (t *Tags) mayCheck(registry string) bool {
	return t.cfg.Resolver.MayAskForPeer(oci.Ref{Registry: registry})
}
