package names

import (
	"context"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// For a lazy puller, a range of a blob is a read from a running container's disk. SOCI gives such a
// request up after 3 s. So a range waits only briefly for the registry to renew a stale grant.
const (
	anonymousRangePatience = 500 * time.Millisecond
	// loginRangePatience is longer, so that a far registry has time to refuse a login.
	loginRangePatience = 2 * time.Second
)

// AllowRange is AllowBlob for a part of a blob. It renews the caller's grant in the background,
// from shortly before that becomes stale.
func (r *Resolver) AllowRange(ctx context.Context, c Caller, d digest.Digest) (BlobAccess, error) {
	r.coverStored(c.Ref)
	n := BlobName(c.Ref, d)
	g, err := r.allowRange(ctx, c, n)
	g.forRange = true
	if err == nil && c.Auth == anonymous {
		// A lazy puller goes on reading after a restart of the node, and does not ask for the manifest again.
		r.remember(n)
	}
	return BlobAccess{r, c, d, g}, err
}

func (r *Resolver) allowRange(ctx context.Context, c Caller, n Name) (Grant, error) {
	if g, fresh := r.ledger.fresh(c.Auth, n); fresh {
		if age(g.asked) >= r.cfg.renewalAge() {
			r.startRenewal(c, n)
		}
		r.stats.grantHits.Add(1)
		return g, nil
	}
	if _, usable := r.ledger.stale(c.Auth, n); usable {
		if renewal := r.startRenewal(c, n); renewal != nil && renewal.silent(ctx, rangePatience(c)) {
			if g, usable := r.ledger.stale(c.Auth, n); usable { // a refusal may have come meanwhile
				r.stats.staleGrants.Add(1)
				return g, nil
			}
		}
	}
	return r.allowBlob(ctx, c, n.Digest)
}

func rangePatience(c Caller) time.Duration {
	if c.Auth == "" {
		return anonymousRangePatience
	}
	return loginRangePatience
}

// startRenewal has the caller's grant for a blob renewed in the background.
func (r *Resolver) startRenewal(c Caller, n Name) *renewal {
	return r.renewals.start(r.ledger.key(c.Auth, n), func(ctx context.Context) error {
		err := r.renewBlob(ctx, c, n)
		if g, usable := r.ledger.stale(c.Auth, n); usable && isOutage(err) && ctx.Err() == nil {
			r.noteFailure(c, Name{}, err)
			r.logStale(n, g)
		}
		if _, public := r.ledger.own(anonymous, n); public && c.Auth != anonymous && oci.IsRefusal(err) {
			r.startRenewal(c.Anonymous(), n) // that grant serves all credentials, and may be outdated too
		}
		return err
	})
}

// renewBlob asks the registry whether the caller may still read a blob, and records the response.
func (r *Resolver) renewBlob(ctx context.Context, c Caller, n Name) error {
	if old, _ := r.ledger.own(c.Auth, n); old.via != "" {
		r.renewManifest(ctx, c, old.via)
		if g, _ := r.ledger.own(c.Auth, n); g.asked.After(old.asked) {
			return nil
		}
		manifest := ManifestName(c.Ref, old.via)
		if before := r.ledger.raw(c.Auth, manifest); before.refused.After(old.at) && !old.confirmed {
			r.ledger.refuse(c.Auth, n, before.refused) // readers wait for the next response
		}
	}
	_, err := r.askBlob(ctx, c, n.Digest, false)
	return err
}
