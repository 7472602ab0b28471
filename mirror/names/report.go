package names

import (
	"slices"
	"time"

	"github.com/meshd-project/meshd/mirror/grants"
)

// Report is what a node tells others about a name. Its Target is empty unless the name is public
// or vouched for, or Question.Login may have it.
type Report struct {
	Meaning
	Refusals
	Opened time.Time // when the registry last gave anything of the repository to an anonymous request

	Vouched bool // the node vouches for the repository; only then do the next fields count
	Pinned  bool // it has pinned or keeps the Target
	Private bool // the mesh has the Target under its private names

	// Earlier has the versions that a tag named before, the newest first. In each of them, only
	// Meaning and the fields for vouching are set.
	Earlier []Report

	Grants grants.Excerpt // of Question.Login

	From string // the node's peer id, in a result of Witnesses
	Own  bool   // that node is this one
}

// EachVersion returns the given reports, each followed by the reports about its earlier versions.
func EachVersion(reports ...Report) (all []Report) {
	for _, rep := range reports {
		all = append(all, rep)
		for _, version := range rep.Earlier {
			version.From = rep.From
			all = append(all, version)
		}
	}
	return all
}

// Refusals has the last refusals to anonymous clients that concern a name.
type Refusals struct {
	Refused   time.Time // of the name itself
	Gated     time.Time // of a model as a whole
	Closed    time.Time // of the repository
	Unchecked time.Time // of the repository, unless the registry has allowed an image there since
}

func refusalsOf(n Name, last func(scope Name) time.Time) Refusals {
	return Refusals{last(n), last(n.scope(gate)), last(n.scope(repository)), last(n.scope(unchecked))}
}

// ClosedAt returns the last refusal that counts for the whole repository.
func (all Refusals) ClosedAt() time.Time { return later(all.Closed, all.Unchecked) }

func (all Refusals) refusedAt() time.Time {
	return later(all.Refused, later(all.Gated, all.ClosedAt()))
}

// Report returns what this node remembers about the newest version of a name.
func (r *Resolver) Report(n Name) Report {
	rep := Report{Meaning: r.disclose(n, r.newestVersion(n))}
	rep.Refusals = refusalsOf(n, func(scope Name) time.Time { return r.ledger.refusalOf(anonymous, scope) })
	rep.Opened, _ = r.opened.Peek(n.Ref)
	return rep
}

// SharedReport is like Report, for nodes that may adopt it. It has the earlier versions too, but
// only those refusals that count for other hosts.
func (r *Resolver) SharedReport(n Name) Report {
	rep := r.Report(n)
	rep.Refusals = refusalsOf(n, r.ledger.sharedRefusal)
	if heard, ok := r.heardLists.Get(n); ok && rep.At.IsZero() {
		rep.Meaning = heard
	}
	image := fixedName(n, rep.Target)
	if n.hasVersions() && r.ledger.sharedRefusal(image).After(later(rep.PublicAt, r.newestVersion(image).PublicAt)) {
		rep.PublicAt = time.Time{} // earlier releases would not ask about the image itself
		rep.Meaning = r.disclose(n, rep.Meaning)
	}
	versions := r.versionsOf(r.records.get(n))[1:]
	for _, m := range versions[:min(len(versions), MaxEarlier)] {
		rep.Earlier = append(rep.Earlier, Report{Meaning: r.disclose(n, m)})
	}
	return rep
}

// disclose returns as much of a version as other nodes may know.
func (r *Resolver) disclose(n Name, m Meaning) Meaning {
	private := m.PublicAt.IsZero() && !r.Vouches(n.Ref)
	if m.At.IsZero() || m.Narrow || private {
		m.Target = Target{}
	}
	return m
}

// Adopt takes the report of a trusted node as if the registry had said all that to this node. The
// report's permissions are used in an outage. They also have one effect while the registry
// responds: a newer permission ends an unchecked refusal, so that this node's own fresh grants
// count again.
func (r *Resolver) Adopt(n Name, rep Report) {
	r.noteOpen(n.Ref, rep.Opened)
	r.adoptRefusals(n, rep.Refusals)
	own := r.versionsOf(r.records.get(n))
	for _, theirs := range EachVersion(rep) {
		i := slices.IndexFunc(own, theirs.isSameVersion)
		isNew := i < 0 || own[i].merge(theirs.Meaning) != own[i]
		if isNew && !theirs.At.IsZero() && !theirs.Narrow {
			r.learn(n, theirs.Meaning, nil)
		}
	}
}

func (r *Resolver) adoptRefusals(n Name, theirs Refusals) {
	before := refusalsOf(n, r.ledger.sharedRefusal)
	r.ledger.refuse(anonymous, n, theirs.Refused)
	r.ledger.refuse(anonymous, n.scope(gate), theirs.Gated)
	r.ledger.refuse(anonymous, n.scope(repository), theirs.Closed)
	if opened, _ := r.opened.Peek(n.Ref); theirs.Unchecked.After(opened) {
		r.ledger.refuse(anonymous, n.scope(unchecked), theirs.Unchecked)
	}
	if refusalsOf(n, r.ledger.sharedRefusal) != before {
		r.noteChange()
	}
}
