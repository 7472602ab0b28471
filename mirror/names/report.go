package names

import "time"

// Report is what a node tells others about a name. Its Target is empty unless the name is public
// or vouched for.
type Report struct {
	Meaning
	Refusals
	Opened time.Time // when the registry last gave anything of the repository to an anonymous request

	Vouched bool // the node vouches for the repository; only then do the next fields count
	Pinned  bool // it has pinned or keeps the Target
	Private bool // the mesh has the Target under its private names

	From string // the node's peer id, in a result of Witnesses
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

// Report returns what this node remembers about a name.
func (r *Resolver) Report(n Name) Report {
	rep := Report{Meaning: r.disclose(n, r.meaning(n))}
	rep.Refusals = refusalsOf(n, func(scope Name) time.Time { return r.ledger.refusalOf(anonymous, scope) })
	rep.Opened, _ = r.opened.Peek(n.Ref)
	return rep
}

// SharedReport is like Report, for nodes that may adopt it. It has only those refusals that count
// for other hosts.
func (r *Resolver) SharedReport(n Name) Report {
	rep := r.Report(n)
	rep.Refusals = refusalsOf(n, r.ledger.sharedRefusal)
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

// Adopt takes the report of a trusted node as if the registry had said all that to this node. It
// counts only in an outage.
func (r *Resolver) Adopt(n Name, rep Report) {
	r.noteOpen(n.Ref, rep.Opened)
	r.adoptRefusals(n, rep.Refusals)
	if own := r.meaning(n); !rep.At.IsZero() && !rep.Narrow && own.merge(rep.Meaning) != own {
		r.learn(n, rep.Meaning, nil)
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
