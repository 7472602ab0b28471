package names

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/internal/salted"
	"github.com/meshd-project/meshd/mirror/origin"
)

// failures holds the recent errors of registries. A cached error saves requests for a few seconds.
// It has no effect on what is served in a later outage.
type failures struct {
	denials   *lru.Cache[salted.Hash, denial]
	outages   *lru.Cache[oci.Ref, outage]     // until the repository responds again
	throttled *lru.Cache[salted.Hash, denial] // the same for a 429, which concerns one caller
	limits    *lru.Cache[Name, time.Time]     // the last 429 to an anonymous request, by limitOf
	failed    *lru.Cache[string, time.Time]   // when each registry last failed to respond
}

func newFailures() failures {
	return failures{
		lrucache.New[salted.Hash, denial](maxDenials), lrucache.New[oci.Ref, outage](maxOutages),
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

// newLookup returns a number that keeps other requests from sharing the registry's response about a
// name that may move. Such a response may be older than a push that they have seen end. For a fixed
// name, it returns 0.
func (r *Resolver) newLookup(n Name) uint64 {
	if n.isFixed() {
		return 0
	}
	return r.lookups.Add(1)
}

// denialScope says for what a 401 of the registry is cached.
type denialScope bool

const (
	oneQuestion     denialScope = false
	wholeRepository denialScope = true
)

// askOnce is Share with a timeout, unless a cached denial answers the question. A 403 is cached for
// the question, and a 401 for scope. Only callers with the same lookup share a call.
func askOnce[V any](ctx context.Context, r *Resolver, c Caller, question string, lookup uint64, scope denialScope, ask func(context.Context) (V, error)) (value V, err error) {
	key := r.questionKey(c, question)
	if err := r.cachedDenial(c, key); err != nil {
		r.stats.refusals.Add(1)
		return value, err
	}
	value, err = Share(ctx, r, c, fmt.Sprintln(question, lookup), func(ctx context.Context) (V, error) {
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
	case errors.Is(err, origin.ErrLoginPaused):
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

// classify returns the error of a request for a name, and records a response and a rate limit. If a firewall or a
// sign-in page in front of the registry may have sent the error, classify returns oci.ErrPage,
// which does not count as a refusal.
func (r *Resolver) classify(ctx context.Context, auth string, n Name, err error) error {
	r.noteResponse(n.Ref, err)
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
