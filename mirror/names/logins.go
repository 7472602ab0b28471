package names

import (
	"context"
	"time"

	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/mirror/grants"
)

// This file connects the resolver with the store of grants, which outlasts a restart.

// hashTimeout is how long a client waits for the slow hash of its credentials, unless its pull
// would fail without that hash.
const hashTimeout = 2 * time.Second

func loginFor(auth string, n Name) grants.Login {
	return grants.Login{Registry: n.Encoded().Registry, Auth: auth}
}

// accessKey is Key for permissions and refusals, which count for every runtime.
func (n Name) accessKey() Hash { return n.For(hostmirrors.NoRuntime).Key() }

// claimLogin makes the ledger know what earlier runs have saved of some credentials. It returns
// their hash for a Question, or zero if grants are not shared.
func (r *Resolver) claimLogin(ctx context.Context, auth string, n Name, optional bool) Hash {
	if auth == anonymous {
		return Hash{}
	}
	if optional {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, hashTimeout)
		defer cancel()
	}
	if r.cfg.Grants.Share {
		return r.grants.SlowHash(ctx, loginFor(auth, n))
	}
	r.grants.Claim(ctx, loginFor(auth, n))
	return Hash{}
}

// beginRefusal is called before the refusal of a name is recorded, because its reach depends on
// the saved permissions. Call save before the client hears of the refusal.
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

// noteLogin records that the registry has given a name to some credentials.
func (r *Resolver) noteLogin(auth string, n Name, at time.Time) {
	r.noteHeld(n, at)
	r.noteHeld(n.scope(repository), at)
	r.ledger.save(auth, n, grants.Entry{Allowed: at})
}

// lastLogin returns when the registry last gave anything in the repository of n to credentials.
func (r *Resolver) lastLogin(n Name) time.Time {
	return r.grants.Content(n.scope(repository).accessKey()).Allowed
}
