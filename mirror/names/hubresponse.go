package names

import (
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// Audience says who may read the files of a model.
type Audience uint8

// The audiences.
const (
	Untold    Audience = iota // the response does not say
	Everybody                 // everybody may read all files
	Gated                     // everybody gets the lists, and perhaps some files
	Private                   // the model is private: anonymous clients get nothing
)

// HubResponse is what the hub has said in a response to a ModelQuery.
type HubResponse struct {
	At       time.Time // the result of Now before the request
	Commit   string
	Audience Audience
	AllFiles bool // whoever may read this file may read all
}

// Now returns the time for a request that is about to be sent.
func (r *Resolver) Now() time.Time { return r.clock.now() }

// HubAllowed records a response of the hub. Only a response about a file saves later requests to
// the hub. A list proves less, because the hub lists the files of a gated model for everybody.
func (r *Resolver) HubAllowed(q ModelQuery, resp HubResponse) {
	n := q.name()
	whole := TagName(q.Ref, resp.Commit)
	r.noteReadable(q.Ref)
	switch resp.Audience {
	case Everybody:
		if q.Auth == anonymous {
			r.ledger.allow(anonymous, whole, entry{permission: askedAt(resp.At)})
			r.forgetPrivateList(whole)
		} else { // a company's hub may mean everybody who has a token
			resp.Audience = Untold
			resp.AllFiles = true
		}
	case Gated:
		r.closeGate(n, false)
		resp.At = r.clock.now() // so that the list itself stays allowed
	case Private:
		r.refuse(anonymous, n.scope(repository))
	}
	p := permission{at: resp.At}
	if resp.AllFiles && q.Auth != anonymous {
		r.ledger.allow(q.Auth, whole, entry{permission: p})
	}
	if q.Path != "" {
		p.asked = resp.At
	}
	r.ledger.allow(q.Auth, fileName(q.Ref, resp.Commit, q.Path), entry{permission: p})

	m := NewResolution(Target{Commit: resp.Commit}, resp.At, resp.Audience == Everybody)
	known := r.newestVersion(whole)
	m.Digest = known.Digest
	m.PublicAt = later(m.PublicAt, known.PublicAt)
	r.see(n, m, func(rec *Record) {
		rec.asked = resp.At
		if q.Auth == anonymous {
			rec.toAnonymous = m
		}
	})
	r.learn(whole, m, nil) // after the branch, so that BranchOf finds that
	if n == whole && resp.Audience == Everybody {
		// This renews the branches that are at this commit. A branch that has moved on stays as it is.
		r.eachRevision(whole, func(branch Name, m Resolution) { r.move(branch, m.Version) })
	}
	r.tell(r.BranchOf(n))
	if q.Auth != anonymous {
		r.noteHubLogin(q, resp)
	}
}

// noteHubLogin is noteLogin for a response of the hub.
func (r *Resolver) noteHubLogin(q ModelQuery, resp HubResponse) {
	n := q.name()
	whole := TagName(q.Ref, resp.Commit)
	r.noteAccepted(q.Auth, n, resp.At)
	r.noteHeld(whole, resp.At)
	r.noteHeld(n.scope(repository), resp.At)
	if n != whole { // a permission for the commit would be one for all its files
		r.noteLogin(q.Auth, n, resp.At)
	}
	r.tellGrants(q.Auth, r.BranchOf(n))
}

// withCommit returns the latest version of a branch, with what the hub has said about its commit
// since. A branch is public if its commit is, and if the hub has named that to an anonymous request.
func (r *Resolver) withCommit(branch Record) Resolution {
	m := branch.latest
	if m.Commit == "" {
		return m
	}
	commit := r.records.get(fixedName(branch.Name, m.Target))
	m.Digest = commit.Digest
	if branch.toAnonymous.isSameVersion(m) {
		m.PublicAt = later(m.PublicAt, earlier(commit.PublicAt, branch.toAnonymous.At))
	}
	return m
}

// BranchOf returns the branch by which a client has just found the commit n. If there is none, it
// returns n. News of both the branch and the commit would make a trusted node ask the hub twice.
func (r *Resolver) BranchOf(n Name) Name {
	if !n.Model || !oci.IsCommit(n.Tag) {
		return n
	}
	for _, rec := range r.records.in(n.Ref) {
		// The branch's record moves only when its client has got the response.
		if m := rec.newest(); rec.Name != n && m.Commit == n.Tag && age(m.At) < r.cfg.GrantTTL {
			return rec.Name
		}
	}
	return n
}

// eachRevision calls f for a commit and for the branches that are at this commit.
func (r *Resolver) eachRevision(commit Name, f func(Name, Resolution)) {
	for _, rec := range r.records.in(commit.Ref) {
		if rec.Commit == commit.Tag {
			f(rec.Name, rec.Resolution)
		}
	}
}

// Refusal says how far a refusal of the hub reaches.
type Refusal uint8

// The refusals.
const (
	NoRevision Refusal = iota
	NoAccess           // to the repository; for some clients the hub says so with a 404
	NotPublic          // this file of a gated model is not for anonymous clients
)

// HubRefused records a refusal of the hub, which came as err.
func (r *Resolver) HubRefused(q ModelQuery, kind Refusal, err error) {
	n := q.name()
	part := fileName(q.Ref, r.CommitOf(q.Ref, q.Revision), q.Path)
	// A repeated 403 is no news. Otherwise a node whose address is banned and a node that the hub
	// serves would make each other ask again for ever.
	isNews := !oci.IsForbidden(err) || !r.wasJustRefused(q.Auth, n)
	save := r.beginRefusal(q.Auth, n)
	defer save()
	if kind == NoRevision {
		r.noteReadable(q.Ref) // the hub says so only to those who may read the repository
	}
	switch {
	case oci.IsGone(err) && (kind == NoRevision || r.hadRecord(q.Auth, n, err)):
		r.markLost(n)
		r.endForAll(n)
	case oci.IsForbidden(err) && q.Path == "" && r.hadRecord(q.Auth, n, err): // a file may only be gated
		r.endForAll(n)
	}
	switch {
	case kind == NotPublic:
		r.noteReadable(q.Ref) // the hub has not refused the node as such
		_, wasOpen := r.ledger.own(anonymous, part)
		r.closeGate(n, wasOpen)
	case kind == NoAccess:
		r.refuseAccess(q.Auth, part, err)
	default:
		r.refuse(q.Auth, n)
		r.eachRevision(n, func(branch Name, m Resolution) { // its history may be squashed
			r.learn(branch, m, func(rec *Record) { rec.asked = time.Time{} })
		})
	}
	if isNews {
		r.tell(n)
	}
}

// wasJustRefused reports whether the hub's last response about a revision was a recent refusal.
func (r *Resolver) wasJustRefused(auth string, n Name) bool {
	refused := r.ledger.refusedAt(auth, n)
	return age(refused) < maxTagAge && refused.After(r.newestVersion(n).At)
}

// closeGate records that some files of a model are not public. If the refused file (wasOpen) or the
// whole model was public before, the model's rules have changed. Then no earlier permission to
// anonymous clients counts.
func (r *Resolver) closeGate(n Name, wasOpen bool) {
	if wasOpen || r.isOpen(n.Ref) {
		r.refuse(anonymous, n.scope(repository))
	}
	r.refuse(anonymous, n.scope(gate))
}

// NeedsToken reports whether a request needs a token. That is so if the hub has just rate limited
// anonymous requests, or has refused them the revision after the time calledPublic.
func (r *Resolver) NeedsToken(ref oci.Ref, revision string, calledPublic time.Time) bool {
	n := TagName(ref, revision)
	refused := r.ledger.refusedAt(anonymous, n)
	if r.Limited(n) {
		return true
	}
	justRefused := age(refused) < PublicTTL && refused.After(calledPublic)
	return justRefused && r.newestVersion(n).PublicAt.IsZero()
}

// IsPublicModel reports whether everybody may read all files of a commit, as the hub has said last.
func (r *Resolver) IsPublicModel(ref oci.Ref, commit string) bool {
	return age(r.newestVersion(TagName(ref, commit)).PublicAt) < max(r.cfg.StaleTTL, PublicTTL)
}
