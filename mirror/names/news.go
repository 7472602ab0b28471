package names

import (
	"context"
	"errors"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin"
)

// NewsInterval is how much older than a host's response that of a trusted node may be, while both
// say the same.
const NewsInterval = 10 * time.Minute

// passOn tells the trusted nodes that the registry has responded to a query. If credentials stood
// in for a limited anonymous request, the registry is asked later whether the name is public.
func (r *Resolver) passOn(q Query, err error) {
	if q.by == peer || isSilence(err) {
		return
	}
	if q.Auth != anonymous && (err == nil || oci.IsGone(err)) && r.Limited(q.Name) {
		r.doubts.Add(q.Name, struct{}{})
	}
	if q.Auth == anonymous || q.Kind != Manifest || r.Vouches(q.Ref) {
		r.tell(q.Name)
	}
}

func (r *Resolver) tell(n Name) {
	if n.Valid() && n.Kind != Blob {
		r.mesh().Witnesses.Tell(n)
	}
}

// Hear compares the report of any member with what this node knows. It believes nothing of it. If
// the member seems to know better, Hear asks the registry. An error means that it could not.
func (r *Resolver) Hear(ctx context.Context, n Name, theirs Report) error {
	var limited error // is returned last, because a request with the node's credentials may still work
	switch {
	case !r.missesPublicNews(n, theirs):
	case r.Limited(n):
		limited = oci.ErrThrottled
	default:
		err := r.askForPeer(ctx, headOf(anonymous, n, peer))
		if err != nil && !r.Limited(n) {
			return err
		}
		limited = err
	}
	own := r.meaning(n)
	if n.Model && theirs.Commit != "" && theirs.Commit != own.Commit && theirs.Commit != n.Tag {
		_ = r.Hear(ctx, TagName(n.Ref, theirs.Commit), theirs) // the branch has moved on from what the member uses
	}
	lost := later(own.LostAt, theirs.LostAt).After(own.At) && !own.At.IsZero()
	if r.Vouches(n.Ref) && (lost || theirs.PublicAt.IsZero() && isBehind(own, own.At, theirs.Meaning, theirs.At)) {
		if err := r.askAsOperator(ctx, n); isSilence(err) && !errors.Is(err, errNoCredentials) || errors.Is(err, origin.ErrHeldBack) {
			return err
		}
	}
	return limited
}

// missesPublicNews reports whether another node's report, if true, would change what anonymous
// clients get by this node's word.
func (r *Resolver) missesPublicNews(n Name, theirs Report) bool {
	own := r.Report(n)
	isPublic, asked := !own.PublicAt.IsZero(), later(own.PublicAt, own.refusedAt())
	switch refused := theirs.refusedAt(); {
	case theirs.Closed.After(asked) && r.isOpen(n.Ref) && theirs.PublicAt.IsZero():
		return true
	case refused.After(asked) && theirs.PublicAt.IsZero():
		return isPublic || n.Kind == Manifest && r.hasPublicCopy(n) && own.refusedAt().IsZero()
	case n.Model && !isPublic && theirs.PublicAt.IsZero():
		// A host that gets single files does not know whether the model is public.
		return refused.IsZero() && age(asked) > NewsInterval
	case theirs.PublicAt.IsZero():
		return isPublic && (n.Model || theirs.Version != own.Version) && isBehind(own.Meaning, asked, theirs.Meaning, theirs.At)
	case n.Kind == Manifest && !r.Vouches(n.Ref):
		return !isPublic && !asked.IsZero() && theirs.PublicAt.After(asked)
	case !isPublic:
		return theirs.PublicAt.After(asked)
	}
	return own.Digest == "" && !own.Missing || isBehind(own.Meaning, asked, theirs.Meaning, theirs.PublicAt)
}

// isBehind reports whether another node has a newer version, or a much newer response.
func isBehind(own Meaning, ownAt time.Time, theirs Meaning, theirAt time.Time) bool {
	return theirAt.After(ownAt) && (theirs.Version != own.Version || theirAt.Sub(ownAt) > NewsInterval)
}

func (r *Resolver) hasPublicCopy(n Name) bool {
	_, ok := r.local(Caller{Ref: n.Ref}, n.Digest)
	return ok
}
