package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
	"github.com/meshd-project/meshd/seed/origin"
)

// allow returns a grant if the caller may read d, or the reason why not. ask puts the question to
// the registry and records the answer; it is called only if no fresh grant answers. fallback may
// return another grant if the registry does not answer and there is no stale one.
func (a *Rules) allow(ctx context.Context, c Caller, d digest.Digest, ask func(context.Context) (Grant, error), fallback func(error) (Grant, error)) (Grant, error) {
	if g, ok := a.FreshGrant(c, d); ok {
		a.stats.GrantHits.Add(1)
		return g, nil
	}
	return a.askAgain(ctx, c, d, ask, fallback)
}

// askAgain does what allow does, without regard to a fresh grant.
func (a *Rules) askAgain(ctx context.Context, c Caller, d digest.Digest, ask func(context.Context) (Grant, error), fallback func(error) (Grant, error)) (Grant, error) {
	old, usable := a.StaleGrant(c, d)
	g, _, err := AnswerOr(ctx, a, c, ask, func(_ context.Context, err error) (Grant, error) {
		if !usable {
			return fallback(err)
		}
		a.stats.StaleGrants.Add(1)
		a.logStale(c, d, old)
		return old, nil
	})
	if oci.IsRefusal(err) {
		a.removeGrant(c, d)
	}
	return g, err
}

func (a *Rules) logStale(c Caller, d digest.Digest, g Grant) {
	a.logOutage("registry unavailable, using cached authorization", "blob", d, "ref", c.Ref.String(), "origin", c.Ref.Registry, "dur", time.Since(g.At).Round(time.Second))
}

// AnswerOr returns the registry's answer to a question about a repository, which it gets by calling
// ask. If the registry cannot answer, or needs longer than StalePatience, fallback may return what the
// registry said before, or what other nodes know. Then stale is true. A slower question runs on in
// the background, and its answer counts for the next client.
//
// If fallback has no answer either, the client waits as it would without the mirror: some registries
// need minutes, for example a cache that has to get the image first. ErrTryLogin from fallback
// ends the wait, and so may a registry without a connection (ownway.go). If that connection comes while
// fallback is searching, the context of fallback ends.
func AnswerOr[V any](ctx context.Context, a *Rules, c Caller, ask func(context.Context) (V, error), fallback func(context.Context, error) (V, error)) (value V, stale bool, err error) {
	if cause := a.lastFailure(c); cause != nil {
		if value, err = fallback(ctx, cause); err == nil || errors.Is(err, ErrTryLogin) {
			return value, true, err
		}
	}
	wait, cancel := context.WithTimeout(ctx, a.patience)
	defer cancel()
	unreached, reached := context.WithCancel(ctx) // ends if a slow connection comes after all
	defer reached()
	if value, err = askIfReached(origin.WhenReached(wait, reached), ask); errors.Is(err, errUnreached) {
		if value, err = fallback(unreached, err); err != nil && unreached.Err() == nil {
			return value, false, err
		}
		value, err = ask(wait) // it is too early to serve an old answer
	}
	for late := wait.Err() != nil; ; late = false {
		if err == nil || ctx.Err() != nil || !oci.IsOutage(err) {
			return value, false, err
		}
		if late {
			err = a.whyLate(c.Ref)
		}
		cause := err
		if value, err = fallback(ctx, cause); err == nil || errors.Is(err, ErrTryLogin) && !oci.IsLimit(cause) {
			a.noteFailure(c, cause)
			return value, true, err
		}
		if !late {
			return value, false, err
		}
		value, err = ask(ctx)
	}
}

// NothingElse is the fallback of AnswerOr for questions that only the registry can answer.
func NothingElse[V any](_ context.Context, err error) (none V, _ error) { return none, err }

// whyLate returns the error for a question that the registry has not answered in time.
func (a *Rules) whyLate(ref oci.Ref) error {
	if a.origin == nil { // Repositories
		return ErrAway
	}
	return cmp.Or(a.origin.Waiting(ref.Registry), ErrAway)
}

// noteFailure lets earlier answers serve at once for a while. A 429 concerns only the caller's own
// credentials.
func (a *Rules) noteFailure(c Caller, cause error) {
	until := time.Now().Add(OutageTTL)
	if oci.IsLimit(cause) {
		a.throttled.Add(a.repositoryKey(c), denial{cause, until})
	} else {
		a.outages.Add(c.Ref, until)
	}
}

// lastFailure returns why the registry has just failed to answer the caller, nil if it has not.
func (a *Rules) lastFailure(c Caller) error {
	if no, ok := a.throttled.Get(a.repositoryKey(c)); ok && time.Now().Before(no.until) {
		return no.err
	}
	if a.Away(c.Ref) {
		return ErrAway
	}
	return nil
}

// Away reports whether the registry has just failed to answer a question about a repository.
func (a *Rules) Away(ref oci.Ref) bool {
	until, ok := a.outages.Get(ref)
	return ok && time.Now().Before(until)
}

// Scope says for what a 401 of the registry counts.
type Scope bool

// The scopes.
const (
	OneQuestion     Scope = false
	WholeRepository Scope = true
)

// AskOnce calls ask, which puts a question to the registry, unless a cached denial answers it.
// key is a hash of the question and the credentials: callers with the same key at the same time
// share one request. A 403 is cached for this key. A 401 is cached for scope.
func AskOnce[V any](ctx context.Context, a *Rules, asks *origin.Calls[salted.Hash, V], c Caller, key salted.Hash, scope Scope, ask func(context.Context) (V, error)) (value V, err error) {
	if err := a.cachedDenial(a.repositoryKey(c), key); err != nil {
		a.stats.Refusals.Add(1)
		return value, err
	}
	value, shared, err := asks.Do(ctx, key, func(ctx context.Context) (V, error) {
		ctx, cancel := context.WithTimeout(ctx, a.cfg.Patience)
		defer cancel()
		return ask(ctx)
	})
	if shared {
		a.stats.Coalesced.Add(1)
	}
	scopeKey := key
	if scope == WholeRepository {
		scopeKey = a.repositoryKey(c)
	}
	no := denial{err: err, until: time.Now().Add(a.cfg.RefusalTTL)}
	switch {
	case err == nil:
		a.denials.Remove(scopeKey)
	case oci.Status(err) == http.StatusUnauthorized:
		a.denials.Add(scopeKey, no)
		if scope == WholeRepository {
			a.revoke(c)
		}
	case oci.Status(err) == http.StatusForbidden:
		a.denials.Add(key, no)
	}
	return value, err
}

// denial is a 401, 403 or 429 of the registry. Until it expires, it answers the same question again.
type denial struct {
	err   error
	until time.Time
}

// cachedDenial returns the registry's recent refusal under one of the keys, nil if there is none.
func (a *Rules) cachedDenial(keys ...salted.Hash) error {
	for _, key := range keys {
		if no, ok := a.denials.Get(key); ok && time.Now().Before(no.until) {
			return no.err
		}
	}
	return nil
}

// repositoryKey is the key of a denial that covers the whole repository for the caller's
// credentials.
func (gs *grants) repositoryKey(c Caller) salted.Hash {
	return gs.hasher.Sum("everything", c.Auth, c.Ref.Registry, c.Ref.Repository)
}

// CheckPage returns err, the registry's answer to a question about d. If something else in front of
// the registry may have sent it, the result is an oci.ErrPage, which does not count as a refusal.
func (a *Rules) CheckPage(ctx context.Context, c Caller, d digest.Digest, err error) error {
	if !oci.IsPage(err) {
		return err
	}
	_, public := a.OwnGrant(c.Anonymous(), d)
	if !public && oci.Status(err) != http.StatusNotFound || a.origin.Answers(ctx, c.Ref.Registry) {
		return err
	}
	return fmt.Errorf("%w: %v", oci.ErrPage, err) // without the page's status
}
