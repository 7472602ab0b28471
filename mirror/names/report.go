package names

import (
	"time"

	"github.com/meshd-project/meshd/mirror/names/grants"
)

// Report is what a node tells others about a name. Its Target is empty unless the name is public
// or vouched for, or Question.Login may have it.
type Report struct {
	Resolution
	Refusals

	Vouched bool // the node vouches for the repository; only then do the next fields count
	Pinned  bool // it has pinned or keeps the Target
	Private bool // the mesh may have only private copies of the Target

	// Pin is the version of a tag that the node has pinned, or nil. Only its Resolution and the fields
	// for vouching are set.
	Pin *Report

	Grants grants.Excerpt // of Question.Login

	From string // the node's peer id, in a result of Witnesses
	// RoundTrip is how long the report took to get. Clocks need not agree, so its times may be too
	// early by that much.
	RoundTrip time.Duration
}

// WithPins returns the given reports, each followed by that about its pin.
func WithPins(reports ...Report) (all []Report) {
	for _, rep := range reports {
		all = append(all, rep)
		if rep.Pin != nil {
			pin := *rep.Pin
			pin.From = rep.From
			all = append(all, pin)
		}
	}
	return all
}

// Refusals has the last refusals to anonymous clients that concern a name.
type Refusals struct {
	Refused time.Time // of the name itself
	Gated   time.Time // of a model as a whole
	Closed  time.Time // of the repository
}

func refusalsOf(n Name, last func(scope Name) time.Time) Refusals {
	return Refusals{last(n), last(n.scope(gate)), last(n.scope(repository))}
}

func (all Refusals) refusedAt() time.Time { return later(all.Refused, all.Gated, all.Closed) }

// Report returns this node's record of a name, with all refusals that the node has met.
func (r *Resolver) Report(n Name) Report {
	refusals := refusalsOf(n, func(scope Name) time.Time { return r.ledger.refusalOf(anonymous, scope) })
	return Report{Resolution: r.disclose(n, r.recorded(n)), Refusals: refusals}
}

// SharedReport is like Report, for nodes that may serve by it. It has the pin too, but only those
// refusals that count for other hosts.
func (r *Resolver) SharedReport(n Name) Report {
	rep := Report{Resolution: r.disclose(n, r.recorded(n)), Refusals: refusalsOf(n, r.ledger.sharedRefusal)}
	if heard, ok := r.heardLists.Get(n); ok && rep.At.IsZero() {
		rep.Resolution = heard
	}
	if pin := r.pinnedVersion(n); !pin.At.IsZero() {
		rep.Pin = &Report{Resolution: r.disclose(n, pin)}
	}
	return rep
}

// disclose returns as much of a version as other nodes may know.
func (r *Resolver) disclose(n Name, m Resolution) Resolution {
	private := m.PublicAt.IsZero() && !r.Vouches(n.Ref)
	if m.At.IsZero() || m.Narrow || private {
		m.Target = Target{}
	}
	return m
}
