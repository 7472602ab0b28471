package names

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
	"github.com/meshd-project/meshd/seed/origin"
)

const (
	// StalePatience is how long a client waits for the registry before an earlier response may serve.
	// It is long enough to give up a silent address, after 5 s, and to try the next one.
	StalePatience = 8 * time.Second
	// hubPatience is the same for models, whose clients give up after 10 s.
	hubPatience = 5 * time.Second
	// OutageTTL is how long a registry is not asked about a repository again after it has failed.
	// Earlier responses serve meanwhile. Its other repositories may still work.
	OutageTTL = 5 * time.Second
)

var (
	// ErrAway means that the registry has just failed to respond about the repository, or is slow.
	ErrAway = errors.New("the registry does not answer")
	// ErrTryLogin means that the request is to be repeated with the client's credentials.
	ErrTryLogin = errors.New("a login may help")
)

// failures holds the recent errors of registries. A cached error saves requests for a few seconds.
// It has no effect on what is served in a later outage.
type failures struct {
	denials   *lru.Cache[salted.Hash, denial]
	outages   *lru.Cache[oci.Ref, time.Time]  // when each repository may be asked about again
	throttled *lru.Cache[salted.Hash, denial] // the same for a 429, which concerns one caller
	limits    *lru.Cache[Name, time.Time]     // the last 429 to an anonymous request, by limitOf
	failed    *lru.Cache[string, time.Time]   // when each registry last failed to respond
}

func newFailures() failures {
	return failures{
		lrucache.New[salted.Hash, denial](maxDenials), lrucache.New[oci.Ref, time.Time](maxOutages),
		lrucache.New[salted.Hash, denial](maxOutages), lrucache.New[Name, time.Time](maxRepositories),
		lrucache.New[string, time.Time](maxOutages),
	}
}

// calls has the running questions to registries.
type calls struct {
	asks     *origin.Calls[salted.Hash, any]
	renewals *renewals
}

func newCalls(grantTTL time.Duration) calls {
	return calls{origin.NewCalls[salted.Hash, any](), newRenewals(grantTTL)}
}

// answerOr returns the registry's answer to a question about a repository, which it gets by
// calling ask. If the registry cannot answer, or needs longer than StalePatience, fallback may
// return what the registry said before, or what other nodes know. Then stale is true. A slow
// request goes on in the background, and its answer counts for the next client.
//
// If fallback has no answer either, the client waits as it would without the mirror: some
// registries need minutes, for example a cache that has to get the image first. The wait ends
// early if fallback returns ErrTryLogin. For some clients it also ends if this node cannot connect
// to the registry (ownway.go). If the connection succeeds after all while fallback is searching,
// the context of fallback is cancelled.
func answerOr[V any](ctx context.Context, r *Resolver, c Caller, ask func(context.Context) (V, error), fallback func(context.Context, error) (V, error)) (value V, stale bool, err error) {
	if r.needsProxy(ctx, c.Ref) {
		value, err = fallback(ctx, ErrNeedsProxy)
		return value, err == nil, err
	}
	if cause := r.lastFailure(c); cause != nil {
		value, err = fallback(ctx, cause)
		if err == nil || errors.Is(err, ErrTryLogin) {
			return value, true, err
		}
	}
	patience := StalePatience
	if c.Ref.Model {
		patience = hubPatience
	}
	wait, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	unreached, reached := context.WithCancel(ctx) // ends if a slow connection comes after all
	defer reached()
	value, err = askIfReached(origin.WhenReached(wait, reached), ask)
	if errors.Is(err, errUnreached) {
		value, err = fallback(unreached, err)
		if err != nil && unreached.Err() == nil {
			return value, false, err
		}
		value, err = ask(wait) // it is too early to serve an old answer
	}
	for late := wait.Err() != nil; ; late = false {
		if err == nil || ctx.Err() != nil || !oci.IsOutage(err) {
			return value, false, err
		}
		if late {
			err = cmp.Or(r.registries.Waiting(c.Ref.Registry), ErrAway)
		}
		cause := err
		value, err = fallback(ctx, cause)
		if err == nil || errors.Is(err, ErrTryLogin) && !oci.IsLimit(cause) {
			r.noteFailure(c, cause)
			return value, true, err
		}
		if !late {
			return value, false, err
		}
		value, err = ask(ctx)
	}
}

// noteFailure records that the registry has failed. For OutageTTL, clients then get earlier
// responses without waiting for the registry. A 429 counts only for the caller's own credentials.
func (r *Resolver) noteFailure(c Caller, cause error) {
	until := time.Now().Add(OutageTTL)
	if oci.IsLimit(cause) {
		r.throttled.Add(r.repositoryKey(c), denial{cause, until})
	} else if !errors.Is(cause, origin.ErrHeldBack) { // that says nothing about the registry
		r.outages.Add(c.Ref, until)
	}
}

// lastFailure returns why the registry has just failed to answer the caller, nil if it has not.
func (r *Resolver) lastFailure(c Caller) error {
	if no, ok := r.throttled.Get(r.repositoryKey(c)); ok && time.Now().Before(no.until) {
		return no.err
	}
	if r.Away(c.Ref) {
		return ErrAway
	}
	return nil
}

// Away reports whether the registry has just failed to answer a question about a repository.
func (r *Resolver) Away(ref oci.Ref) bool {
	until, ok := r.outages.Get(ref)
	return ok && time.Now().Before(until)
}

// Share calls ask, which puts a question to a registry. Callers with the same question and
// credentials at the same time share one call.
func Share[V any](ctx context.Context, r *Resolver, c Caller, question string, ask func(context.Context) (V, error)) (V, error) {
	value, shared, err := r.asks.Do(ctx, r.questionKey(c, question), func(ctx context.Context) (any, error) { return ask(ctx) })
	if shared && !c.Ref.Model {
		r.stats.coalesced.Add(1)
	}
	response, _ := value.(V)
	return response, err
}

// denialScope says for what a 401 of the registry is cached.
type denialScope bool

const (
	oneQuestion     denialScope = false
	wholeRepository denialScope = true
)

// askOnce is Share with a timeout, unless a cached denial answers the question. A 403 is cached for
// the question, and a 401 for scope.
func askOnce[V any](ctx context.Context, r *Resolver, c Caller, question string, scope denialScope, ask func(context.Context) (V, error)) (value V, err error) {
	key := r.questionKey(c, question)
	if err := r.cachedDenial(c, key); err != nil {
		r.stats.refusals.Add(1)
		return value, err
	}
	value, err = Share(ctx, r, c, question, func(ctx context.Context) (V, error) {
		ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
		defer cancel()
		return ask(ctx)
	})
	scopeKey := key
	if scope == wholeRepository {
		scopeKey = r.repositoryKey(c)
	}
	no := denial{err: err, until: time.Now().Add(r.cfg.RefusalTTL)}
	switch {
	case err == nil:
		r.denials.Remove(scopeKey)
	case errors.Is(err, origin.ErrHeldBack):
	case oci.Status(err) == http.StatusUnauthorized:
		r.denials.Add(scopeKey, no)
	case oci.Status(err) == http.StatusForbidden:
		r.denials.Add(key, no)
	case oci.IsOutage(err) && !oci.IsLimit(err):
		r.failed.Add(c.Ref.Registry, time.Now())
	}
	return value, err
}

// denial is a 401, 403 or 429 of the registry. Until it expires, it answers the same question again.
type denial struct {
	err   error
	until time.Time
}

// cachedDenial returns the registry's recent refusal of a question or of its whole repository, or
// nil. It ignores a refusal if the registry has failed since, because then the rules for outages
// apply.
func (r *Resolver) cachedDenial(c Caller, question salted.Hash) error {
	failed, _ := r.failed.Get(c.Ref.Registry)
	for _, key := range []salted.Hash{r.repositoryKey(c), question} {
		if no, ok := r.denials.Get(key); ok && time.Now().Before(no.until) && !failed.Add(r.cfg.RefusalTTL).After(no.until) {
			return no.err
		}
	}
	return nil
}

// repositoryKey is the key of a denial that covers the whole repository for the caller's
// credentials.
func (r *Resolver) repositoryKey(c Caller) salted.Hash { return r.questionKey(c, "") }

func (r *Resolver) questionKey(c Caller, question string) salted.Hash {
	return r.hasher.Sum(c.Auth, c.Ref.Encoded().Registry, c.Ref.Repository, question)
}

// classify returns the error of a request for a name, and records a rate limit. If a firewall or a
// sign-in page in front of the registry may have sent the error, classify returns oci.ErrPage,
// which does not count as a refusal.
func (r *Resolver) classify(ctx context.Context, auth string, n Name, err error) error {
	if auth == anonymous {
		r.NoteLimit(n, err)
	}
	if !oci.IsPage(err) {
		return err
	}
	_, public := r.ledger.own(anonymous, r.contentOf(n))
	if !public && oci.Status(err) != http.StatusNotFound || r.registries.Answers(ctx, n.Registry) {
		return err
	}
	return fmt.Errorf("%w: %v", oci.ErrPage, err) // without the page's status
}
