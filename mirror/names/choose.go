package names

import (
	"context"
	"slices"
)

// In an outage, a tag may stand for the version in this node's record, for a newer one in a trusted
// node's record, or for a pinned one. This file chooses among them.

// versions returns what a name may stand for in an outage, the newest first. For an unknown name, it
// returns one empty version. The result itself gives no access.
func (r *Resolver) versions(n Name, reports []Report) []Resolution {
	own := r.recorded(n)
	var theirs Resolution
	pins := []Resolution{r.pinnedVersion(n)}
	for _, rep := range reports {
		if !rep.Narrow {
			theirs = theirs.merge(rep.Resolution)
		}
		if rep.Pin != nil {
			pins = append(pins, rep.Pin.Resolution)
		}
	}
	all := []Resolution{own.merge(theirs)}
	if !n.isImageTag() {
		return all // an old list would hide signatures
	}
	if !own.isSameVersion(all[0]) {
		all = append(all, own)
	}
	all = slices.DeleteFunc(append(all, pins...), func(m Resolution) bool { return m.At.IsZero() })
	slices.SortStableFunc(all, func(a, b Resolution) int { return b.At.Compare(a.At) })
	if len(all) == 0 {
		return []Resolution{{}}
	}
	return all
}

// option is a version of a tag that a client may have in an outage.
type option struct {
	Resolution
	private bool // the client may also have private copies
	// onlyConfirmed means that such a copy of a layer counts only if the registry has confirmed it
	// to this node, see confirmBlob.
	onlyConfirmed bool
}

// grantCheck reports whether the registry has allowed a version to a client. private means that it
// has allowed the version to the client's credentials, and not to everybody.
type grantCheck func(Resolution) (private, ok bool)

// choose returns the version that a client gets after an error of the registry: the newest one that it
// may have, and that the mesh has completely. The result itself gives no access.
func (r *Resolver) choose(ctx context.Context, q Query, reports []Report, cause error, granted grantCheck) Resolution {
	all := r.versions(q.Name, reports)
	newest := all[0]
	if len(all) == 1 || !r.mayVouch(q.Ref, cause) && r.isImageRefused(q.Auth, q.Name, newest) {
		return newest
	}
	var options []option
	for _, m := range all {
		private, ok := granted(m)
		switch vr, vouched := r.vouchedReportFor(ctx, q.Auth, q.Name, m.Version, cause); {
		case slices.ContainsFunc(options, func(o option) bool { return o.isSameVersion(m) }):
		case vouched && q.by == client:
			m.Target = vr.Target
			options = append(options, option{Resolution: m, private: private || vr.private})
		case ok:
			options = append(options, option{Resolution: m, private: private, onlyConfirmed: !r.SharesGrants()})
		}
	}
	if len(options) == 0 {
		return newest
	}
	return r.mostComplete(ctx, q.Name, options).Resolution
}

// isImageRefused reports whether the registry has refused a caller the image of a tag, after it had
// named that image. Unless the operator vouches, no other version may take its place.
func (r *Resolver) isImageRefused(auth string, tag Name, m Resolution) bool {
	image := fixedName(tag, m.Target)
	allowed := later(m.At, r.ledger.raw(auth, image).at, r.recorded(image).PublicAt)
	return r.ledger.refusalOf(auth, image).After(allowed)
}

// mostComplete returns the first complete option. If there is none, clients may still need only a
// part: some files of a model, or the ranges of a lazy pull. Then the option with the most parts wins.
func (r *Resolver) mostComplete(ctx context.Context, n Name, options []option) option {
	best := options[0]
	if len(options) == 1 {
		return best
	}
	var most stock
	for _, o := range options {
		s := r.stockOf(ctx, n, o)
		if s.level == complete {
			return o
		}
		if s.level > most.level || s.level == most.level && s.parts > most.parts {
			best = o
			most = s
		}
	}
	return best
}
