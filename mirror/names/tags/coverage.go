package tags

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/names"
)

// maxSample is how many tags Coverage asks about.
const maxSample = 4

// Finding says what a witness knows about a public tag of this host. A greater value is better.
type Finding int

// The findings.
const (
	NoWitness  Finding = iota // this host needs no witness, or has none
	NotAllowed                // its operator has not allowed the registry
	Missing                   // it lacks the tag, although it may learn it
	NoReply                   // it may know the tag or not
	Known                     // it gives this host's version of the tag to anonymous clients
)

// Coverage says whether the witnesses know some public tags of this host. Other hosts can resolve
// only such tags in an outage.
type Coverage struct {
	// Finding is that of the worst tag. For each tag, the best of its witnesses counts.
	Finding Finding
	Tag     names.Name // one with that finding
	Nodes   []peer.ID  // the witnesses with that finding, sorted
}

// Coverage asks the witnesses what they remember of a few tags, which are spread evenly over a list.
// That causes no request to a registry.
func (t *Tags) Coverage(ctx context.Context, tags []names.Record) (worst Coverage) {
	self := t.network.ID()
	w := witnesses{trusted: t.cfg.Trusted(ctx), seeds: t.cfg.Believed(ctx, t.cfg.Seeds())}
	if slices.Contains(w.trusted, self) || t.believes(ctx, self) {
		return Coverage{} // hosts with the same settings ask this one
	}
	sample := make([]Coverage, min(len(tags), maxSample))
	var all sync.WaitGroup
	for i := range sample {
		rec := tags[i*(len(tags)-1)/max(len(sample)-1, 1)]
		all.Go(func() { sample[i] = t.coverageOf(ctx, rec, w.of(rec.Name, witnesses{})) })
	}
	all.Wait()
	for i, c := range sample {
		switch {
		case i == 0, c.Finding < worst.Finding:
			worst = c
		case c.Finding == worst.Finding:
			worst.Nodes = slices.Compact(slices.Sorted(slices.Values(append(worst.Nodes, c.Nodes...))))
		}
	}
	return worst
}

// coverageOf asks the witnesses of one tag.
func (t *Tags) coverageOf(ctx context.Context, rec names.Record, witnesses []peer.ID) Coverage {
	findings := make([]Finding, len(witnesses))
	var all sync.WaitGroup
	for i, id := range witnesses {
		all.Go(func() { findings[i] = t.findingAt(ctx, id, rec) })
	}
	all.Wait()
	c := Coverage{Tag: rec.Name, Finding: slices.Max(append(findings, NoWitness))}
	for i, id := range witnesses {
		if findings[i] == c.Finding {
			c.Nodes = append(c.Nodes, id)
		}
	}
	return c
}

func (t *Tags) findingAt(ctx context.Context, witness peer.ID, rec names.Record) Finding {
	r, err := t.askAbility(ctx, witness, rec.Name)
	if err != nil {
		return NoReply
	}
	rep, err := r.Report.decode(rec.Name, r.asked)
	switch {
	case err != nil:
		return NoReply
	case r.Ability == notAllowed: // it may still know this tag, but learns no further one
		return NotAllowed
	case hasPublicVersion(rep, rec.Version) && t.cfg.Resolver.StillCounts(rep.Resolution):
		return Known
	}
	return Missing
}
