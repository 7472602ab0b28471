package names

import (
	"time"

	"github.com/meshd-project/meshd/mirror/grants"
)

// A 403 may be meant for this host's address alone, so what the registry says to other nodes cannot
// lift it. After a 403 the caller is barred from the repository: none of its grants counts. That
// ends when the registry allows this node something there, or has refused a trusted node too.

// bar records a 403.
func (r *Resolver) bar(auth string, n Name) {
	scope, now := n.scope(barred), r.clock.now()
	switch {
	case auth == anonymous:
		r.ledger.refuseAnonymous(RefusalKey{Key: r.ledger.key(anonymous, scope), Local: true}, now)
	case r.SharesGrants(): // otherwise credentials have no permissions but those of this node
		r.ledger.refuseLogin(auth, scope, refusalAt(now, true))
	}
}

// barredAt returns when a caller was barred from the repository of n, or zero.
func (l *ledger) barredAt(auth string, n Name) time.Time { return l.use(auth, n.scope(barred)) }

// unbar lifts a bar that is older than some time.
func (r *Resolver) unbar(auth string, n Name, at time.Time) {
	switch scope := n.scope(barred); {
	case auth == anonymous && r.ledger.dropRefusal(scope, at):
		r.noteChange()
	case auth != anonymous && r.SharesGrants(): // an earlier run may have a bar that is not claimed yet
		r.ledger.save(auth, scope, grants.Entry{Allowed: at})
	}
}

// unbarIfRefusedToo takes a trusted node's reply to the news of a name. The 403 was not about this
// host's address if that node was refused too. Then either the repository is closed to that node, or
// the node has found another image there that is allowed. After a 404 it would not have looked.
func (r *Resolver) unbarIfRefusedToo(n Name, theirs Report) {
	since := r.ledger.barredAt(anonymous, n)
	closed := !theirs.Opened.After(theirs.ClosedAt())
	refused := theirs.PublicAt.IsZero() && !theirs.refusedAt().IsZero()
	if refused && (closed || theirs.Opened.After(since)) {
		r.unbar(anonymous, n, r.ledger.refusalOf(anonymous, n)) // a later 403 has news of its own
	}
}
