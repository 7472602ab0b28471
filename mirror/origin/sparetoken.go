package origin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/openfiles"
)

// A token may work for much longer than its server says. Quay's last an hour, but come without
// expires_in. So while the token server is down, a pull goes on with the last token, as the client
// would do by itself. That token keeps its date, so Decision limits it like any other.

// spareDelay is how long a request waits for a new token if it has a spare one.
const spareDelay = 3 * time.Second

// errSpareRefused means that the registry has not accepted a spare token. That says nothing about
// the client's rights.
var errSpareRefused = fmt.Errorf("%w: the token server is down, and the last token has expired", ErrUnreachable)

// get is getValid, but returns a spare token if the token server is down or slow.
func (t *tokens) get(ctx context.Context, q *query, ownKind addressKinds, key tokenKey, cred credential) (token, error) {
	if _, ok := t.spareFor(q, key); !ok {
		return t.getValid(ctx, q, ownKind, key, cred)
	}
	wait, cancel := context.WithTimeout(ctx, spareDelay)
	defer cancel()
	got, err := t.getValid(wait, q, ownKind, key, cred)
	if err == nil || ctx.Err() != nil || !isTokenServerDown(err) {
		return got, err
	}
	if spare, ok := t.spareFor(q, key); ok { // a refusal may have ended it in the meantime
		log.Debugw("token server unavailable, trying the last token", "origin", q.ep.name, "err", err)
		spare.expired = true
		return spare, nil
	}
	if wait.Err() != nil {
		return t.getValid(ctx, q, ownKind, key, cred)
	}
	return token{}, err
}

// isTokenServerDown reports whether a request for a token has failed without a decision.
func isTokenServerDown(err error) bool {
	isLocal := errors.Is(err, ErrRefused) || errors.Is(err, ErrClosed) || openfiles.Exhausted(err)
	return !isRefusal(err) && !isLocal
}

// spareFor returns the expired token that q may try.
func (t *tokens) spareFor(q *query, key tokenKey) (token, bool) {
	known, _ := t.cached.Peek(key)
	switch {
	case !known.spare, known.serves(q):
		return token{}, false
	case q.push, !q.replayable():
		return token{}, false
	}
	return known, !known.requested.Before(q.tokenSince) && time.Since(known.requested) < maxTokenTTL
}

// endSpares is called when a password has failed. None of its tokens is tried after it has expired.
func (t *tokens) endSpares(registry string, cred credential) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range t.cached.Keys() {
		if key.registry != registry || key.cred != cred.id {
			continue
		}
		if known, _ := t.cached.Peek(key); known.spare {
			known.spare = false
			t.cached.Add(key, known)
		}
	}
}

// mayBeAboutExpiry reports whether a registry may have sent this response only because the token
// has expired. Some treat such a token like none, and hide private content behind a 403 or 404.
func (a *answer) mayBeAboutExpiry() bool {
	return refusesAnonymous(a.StatusCode) && oci.VerdictOf(a.StatusCode) != oci.RateLimited
}
