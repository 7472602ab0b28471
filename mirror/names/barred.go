package names

import (
	"context"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/grants"
)

// A 403 may be meant for this host's address alone, so what the registry says to other nodes
// cannot lift it. After a 403 the caller is barred from the repository: none of its grants counts.
// The bar ends when the registry allows this node something in that repository, or when checkBar
// gets a 404.

// bar records a 403.
func (r *Resolver) bar(auth string, n Name) {
	scope := n.scope(barred)
	now := r.clock.now()
	switch {
	case auth == anonymous:
		r.ledger.refuseAnonymous(RefusalKey{Key: r.ledger.key(anonymous, scope), Local: true}, now)
	case r.SharesGrants(): // otherwise credentials have no permissions but those of this node
		r.ledger.refuseLogin(auth, scope, refusalAt(now, true))
	}
}

// barredAt returns when a caller was barred from the repository of n, or zero.
func (l *ledger) barredAt(auth string, n Name) time.Time { return l.use(auth, n.scope(barred)) }

// unbar lifts the caller's bar if it is older than at.
func (r *Resolver) unbar(auth string, n Name, at time.Time) {
	switch scope := n.scope(barred); {
	case auth == anonymous:
		lifted := r.ledger.dropRefusal(scope, at)
		if lifted {
			r.noteChange()
		}
	case !r.ledger.barredAt(auth, n).IsZero(): // memory may have the bar for longer than the saved grants
		r.ledger.allow(auth, scope, entry{permission: permission{at: at}})
	case r.SharesGrants(): // an earlier run may have a bar that is not claimed yet
		r.ledger.save(auth, scope, grants.Entry{Allowed: at})
	}
}

// checkBar asks for a manifest that does not exist. A scanner has no reason to block that, so a 404
// shows that the 403 was not about this host's address.
func (r *Resolver) checkBar(ctx context.Context, auth string, n Name) {
	if r.ledger.barredAt(auth, n).IsZero() {
		return
	}
	q := headOf(auth, ManifestName(n.Ref, missingManifest), ownNode)
	q.Final404 = true
	at := r.clock.now()
	if oci.IsGone(r.probe(ctx, q)) {
		r.unbar(auth, n, at)
	}
}

// missingManifest is the digest of something that no registry takes for a manifest.
var missingManifest = digest.FromString("meshd")
