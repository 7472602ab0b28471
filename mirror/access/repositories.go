package access

import (
	"context"
	"errors"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
	"github.com/meshd-project/meshd/seed/origin"
)

// Repositories applies the rules of access to a source that allows whole repositories or parts of
// them, as the hub of package hub does with files. What it gives without credentials is for
// everybody. It is safe for concurrent use.
type Repositories struct {
	rules  *Rules // its grants are for whole repositories
	parts  *partGrants
	tagTTL time.Duration
	asks   *origin.Calls[salted.Hash, any]
}

// repositoryPatience is StalePatience for such a source, whose clients give up after 10 s.
const repositoryPatience = 5 * time.Second

// NewRepositories returns an empty Repositories, for which the TTLs in cfg count. tagTTL is
// mirror.Config.TagTTL.
func NewRepositories(cfg Config, tagTTL time.Duration) *Repositories {
	cfg.StaleTTL = max(cfg.StaleTTL, tagTTL)
	h := salted.New()
	r := &Repositories{New(cfg, nil), newPartGrants(h, cfg.MaxGrants), tagTTL, origin.NewCalls[salted.Hash, any]()}
	r.rules.patience = repositoryPatience
	return r
}

// Close cancels the questions to the source, and waits until their goroutines have ended.
func (r *Repositories) Close() error {
	r.asks.Close()
	return nil
}

// Allow records when the source allowed these credentials a whole repository; "": everybody.
func (r *Repositories) Allow(ref oci.Ref, authorization string, at time.Time) {
	r.rules.addGrant(Caller{ref, authorization}, "", Grant{At: at})
	if authorization == "" {
		r.rules.repositories.Remove(ref)
	}
}

// AllowPart records when the source gave one part of a repository for these credentials.
func (r *Repositories) AllowPart(ref oci.Ref, part, authorization string, at time.Time) {
	r.parts.add(Caller{ref, authorization}, part, partGrant{At: at})
}

// AllowInOutage is AllowPart for a permission that counts only while the source does not answer.
// The part "" stands for all parts.
func (r *Repositories) AllowInOutage(ref oci.Ref, part, authorization string, at time.Time) {
	r.parts.add(Caller{ref, authorization}, part, partGrant{At: at, outageOnly: true})
}

// Refuse records that the source does not give a repository for these credentials.
func (r *Repositories) Refuse(ref oci.Ref, authorization string) {
	r.parts.removeAll(Caller{ref, authorization})
	r.refuseWhole(Caller{ref, authorization})
}

// RefusePart records that the source does not give a part for these credentials; "": not all
// parts. Permissions for other parts stay, unless the source had allowed this one: then its rules
// have changed.
func (r *Repositories) RefusePart(ref oci.Ref, part, authorization string) {
	c := Caller{ref, authorization}
	if !r.allowedAt(c, part, true).IsZero() {
		r.parts.removeAll(c)
	}
	r.refuseWhole(c)
}

func (r *Repositories) refuseWhole(c Caller) {
	r.rules.removeGrant(c, "")
	if c.Auth == "" {
		r.rules.repositories.Add(c.Ref, visibility{until: time.Now().Add(PublicTTL)})
	}
}

// IsPrivate reports whether the source has just refused some of a repository without credentials.
func (r *Repositories) IsPrivate(ref oci.Ref) bool {
	known, ok := r.rules.repositories.Get(ref)
	return ok && time.Now().Before(known.until)
}

// IsPublic reports whether everybody may read all of a repository, if only while the source is
// away.
func (r *Repositories) IsPublic(ref oci.Ref) bool {
	_, ok := r.rules.OwnGrant(Caller{Ref: ref}, "")
	g, _ := r.rules.known.Get(r.rules.grantKey(Caller{Ref: ref}, ""))
	return ok || time.Since(g.At) < PublicTTL
}

// allowedAt returns when the source last allowed a caller a part, alone or with all others. The
// time is zero if it has not.
func (r *Repositories) allowedAt(c Caller, part string, outage bool) time.Time {
	whole, _ := r.rules.known.Get(r.rules.grantKey(c, ""))
	at := whole.At
	for _, g := range []partGrant{r.parts.get(c, part), r.parts.get(c, "")} {
		if g.At.After(at) && (outage || !g.outageOnly) {
			at = g.At
		}
	}
	return at
}

// Question is a client's question about a repository.
type Question struct {
	oci.Ref
	Part          string // of the repository, as for AllowPart
	Authorization string
	// Tagged is when the source last said what the tag names that the question is about. It is zero if the
	// question is about something that never changes.
	Tagged time.Time
}

// may reports whether the client may have an earlier answer without another question to the source.
func (r *Repositories) may(q Question) (public, ok bool) {
	ttl := PublicTTL
	if !q.Tagged.IsZero() {
		if time.Since(q.Tagged) >= r.tagTTL {
			return false, false
		}
		ttl = max(ttl, r.tagTTL)
	}
	everybody, own := r.ages(q, false)
	return everybody < PublicTTL, everybody < ttl || own < r.rules.grantTTL
}

// mayInOutage does what may does while the source does not answer. What the source has given to
// the client's credentials counts as private, because the mesh has got it under its private name.
func (r *Repositories) mayInOutage(q Question) (public, ok bool) {
	everybody, own := r.ages(q, true)
	if own < r.rules.stalePrivateTTL {
		return false, true
	}
	return everybody < r.rules.staleTTL, everybody < r.rules.staleTTL
}

// ages returns how long ago the source allowed what a question is about: to everybody, and to the
// client's credentials. What it has never allowed has the longest duration.
func (r *Repositories) ages(q Question, outage bool) (everybody, own time.Duration) {
	var ownAt time.Time
	if q.Authorization != "" {
		ownAt = r.allowedAt(Caller{q.Ref, q.Authorization}, q.Part, outage)
	}
	return time.Since(r.allowedAt(Caller{Ref: q.Ref}, q.Part, outage)), time.Since(ownAt)
}

// Answer returns the answer to a question: an earlier one if the client may have it, else the source's. known
// returns an earlier answer, and ask puts the question to the source. If the source does not answer, known is
// called with stale. If it has failed, and is not just slow, restore first gets what other nodes have heard from it
// at most maxAge ago.
func Answer[V any](ctx context.Context, r *Repositories, q Question, known func(public, stale bool) (V, bool), ask func(context.Context) (V, error), restore func(ctx context.Context, maxAge time.Duration)) (V, error) {
	if public, ok := r.may(q); ok {
		if value, ok := known(public, false); ok {
			return value, nil
		}
	}
	value, _, err := AnswerOr(ctx, r.rules, Caller{q.Ref, q.Authorization}, ask, func(_ context.Context, err error) (V, error) {
		if !errors.Is(err, ErrAway) && r.rules.staleTTL > r.rules.grantTTL {
			restore(ctx, r.rules.staleTTL)
		}
		public, ok := r.mayInOutage(q)
		if value, known := known(public, true); ok && known {
			log.Infow("hub unavailable, using its last answer", "ref", q.Ref.String(), "err", err)
			return value, nil
		}
		return *new(V), err
	})
	return value, err
}

// Ask calls ask, which puts a question about a repository to the source. Clients with the same question and
// credentials at the same time share one request.
func Ask[V any](ctx context.Context, r *Repositories, ref oci.Ref, authorization, question string, ask func(context.Context) (V, error)) (V, error) {
	key := r.rules.hasher.Sum(authorization, ref.Registry, ref.Repository, question)
	value, _, err := r.asks.Do(ctx, key, func(ctx context.Context) (any, error) { return ask(ctx) })
	answer, _ := value.(V)
	return answer, err
}
