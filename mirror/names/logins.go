package names

import (
	"context"
	"time"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names/grants"
)

// This file connects the resolver with the store of grants, which outlasts a restart.

// These timeouts say how long a client waits for the slow hash of its credentials. The hash may
// have to queue behind those of made-up credentials.
const (
	downloadHashTimeout = 250 * time.Millisecond // while its blob is downloading anyway
	optionalHashTimeout = 500 * time.Millisecond // if its request may succeed without the hash
	hashTimeout         = 2 * time.Second        // after a refusal, or for a blob
	neededHashTimeout   = grants.MaxHashDelay    // if its pull would fail
)

func loginFor(auth string, n Name) grants.Login {
	return grants.Login{Registry: n.Encoded().Registry, Auth: auth}
}

// accessKey is Key for permissions and refusals, which count for every runtime.
func (n Name) accessKey() Hash { return n.For(hostmirrors.NoRuntime).Key() }

// claimLogin loads into the ledger what earlier runs have saved about some credentials. It returns
// their hash for a Question, or zero if grants are not shared. ok is false after a timeout.
func (r *Resolver) claimLogin(ctx context.Context, auth string, n Name, timeout time.Duration) (login Hash, ok bool) {
	if auth == anonymous {
		return Hash{}, true
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if r.SharesGrants() {
		login = r.grants.SlowHash(ctx, loginFor(auth, n))
	} else {
		r.grants.Claim(ctx, loginFor(auth, n))
	}
	return login, ctx.Err() == nil
}

// withLogin calls serve with the result of claimLogin. If the hash takes long, serve first tries
// without it, because the content may be public.
func (r *Resolver) withLogin(ctx context.Context, auth string, n Name, serve func(login Hash) bool) {
	login, claimed := r.claimLogin(ctx, auth, n, optionalHashTimeout)
	served := serve(login)
	if served || claimed {
		return
	}
	login, claimed = r.claimLogin(ctx, auth, n, neededHashTimeout)
	if claimed {
		serve(login)
	}
}

// beginRefusal loads the saved records of some credentials, because they decide how far a
// refusal reaches. Call it before the refusal of a name is recorded, and call save before the
// client gets the refusal.
func (r *Resolver) beginRefusal(auth string, n Name) (save func()) {
	if auth == anonymous {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(context.Background(), hashTimeout)
	r.grants.Claim(ctx, loginFor(auth, n))
	return func() {
		defer cancel()
		r.grants.Sync(ctx, loginFor(auth, n))
		r.tellGrants(auth, n)
	}
}

// noteHeld records that the registry has given a name to somebody, so its repository has it.
func (r *Resolver) noteHeld(n Name, at time.Time) {
	r.grants.PutContent(n.accessKey(), grants.Entry{Allowed: at})
}

func (r *Resolver) isHeld(n Name) bool { return !r.grants.Content(n.accessKey()).Allowed.IsZero() }

// noteLogin saves that the registry has given a name to some credentials. A tag or a list also needs a
// grant for its content.
func (r *Resolver) noteLogin(auth string, n Name, at time.Time) {
	r.noteAccepted(auth, n, at)
	r.noteHeld(n, at)
	r.noteHeld(n.scope(repository), at)
	r.ledger.save(auth, n, grants.Entry{Allowed: at})
}

// noteAccepted saves that the registry has allowed some credentials anything in the repository of n.
func (r *Resolver) noteAccepted(auth string, n Name, at time.Time) {
	if !r.isOpen(n.Ref) { // some registries take any password for a public repository
		r.grants.Prove(loginFor(auth, n))
	}
	r.ledger.save(auth, n.scope(forbidden), grants.Entry{Allowed: at})
	r.ledger.save(auth, n.scope(registry), grants.Entry{Allowed: at})
}

// lastLogin returns when the registry last gave anything in the repository of n to credentials.
func (r *Resolver) lastLogin(n Name) time.Time {
	return r.grants.Content(n.scope(repository).accessKey()).Allowed
}

// noteBlobRead saves the permission by which some credentials read a private blob. A lazy puller
// or a resumed pull does not ask for the manifest again after a restart.
func (r *Resolver) noteBlobRead(auth string, n Name, at time.Time) {
	r.ledger.save(auth, n, grants.Entry{Allowed: at})
	r.tellGrants(auth, n)
}

// awaitLogin waits briefly for the slow hash of some credentials. Otherwise a short pull could end
// before its grants can be saved.
func (r *Resolver) awaitLogin(ctx context.Context, auth string, n Name) {
	ctx, cancel := context.WithTimeout(ctx, downloadHashTimeout)
	defer cancel()
	r.grants.SlowHash(ctx, loginFor(auth, n))
}
