package access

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
func (a *Rules) AllowRange(ctx context.Context, c Caller, d digest.Digest) (Grant, error) {
	g, err := a.allowRange(ctx, c, d)
	g.forRange = true
	return g, err
}

func (a *Rules) allowRange(ctx context.Context, c Caller, d digest.Digest) (Grant, error) {
	if g, fresh := a.FreshGrant(c, d); fresh {
		if time.Since(g.At) >= a.grantTTL/4*3 {
			a.startRenewal(c, d)
		}
		a.stats.GrantHits.Add(1)
		return g, nil
	}
	if _, usable := a.StaleGrant(c, d); usable {
		if r := a.startRenewal(c, d); r != nil && r.silent(ctx, rangePatience(c)) {
			if g, usable := a.StaleGrant(c, d); usable { // a refusal may have removed it meanwhile
				a.stats.StaleGrants.Add(1)
				return g, nil
			}
		}
	}
	return a.AllowBlob(ctx, c, d)
}

func rangePatience(c Caller) time.Duration {
	if c.Auth == "" {
		return anonymousRangePatience
	}
	return loginRangePatience
}

// startRenewal has the caller's grant for a blob renewed in the background.
func (a *Rules) startRenewal(c Caller, d digest.Digest) *renewal {
	return a.renewals.start(a.grantKey(c, d), func(ctx context.Context) error {
		err := a.renewBlob(ctx, c, d)
		if g, usable := a.StaleGrant(c, d); usable && isSilence(err) && ctx.Err() == nil {
			a.noteFailure(c, err)
			a.logStale(c, d, g)
		}
		if _, public := a.OwnGrant(c.Anonymous(), d); public && c.Auth != "" && oci.IsRefusal(err) {
			a.startRenewal(c.Anonymous(), d) // that grant serves every login, and may be outdated too
		}
		return err
	})
}

// renewBlob asks the registry whether the caller may still read a blob, and records the answer.
func (a *Rules) renewBlob(ctx context.Context, c Caller, d digest.Digest) error {
	if old, _ := a.OwnGrant(c, d); old.via != "" {
		_, before := a.OwnGrant(c, old.via)
		a.cfg.Renew(ctx, c, old.via)
		if g, _ := a.OwnGrant(c, d); g.At.After(old.At) {
			return nil
		}
		if _, after := a.OwnGrant(c, old.via); before && !after {
			a.removeGrant(c, d) // the manifest was refused, so readers wait for the next answer
		}
	}
	_, err := a.askBlob(ctx, c, d, false)
	if oci.IsRefusal(err) {
		a.removeGrant(c, d)
	}
	return err
}

// publicForRange reports whether anonymous clients may read a blob of which a caller with the grant
// g reads a range. If the registry's last answer is too old, it is renewed in the background. The
// reader waits for that only if the repository was public and the registry seems to be there: the
// blob may need the login now.
func (a *Rules) publicForRange(ctx context.Context, ref oci.Ref, d digest.Digest, g Grant) bool {
	last, known := a.repositories.Get(ref)
	if !known {
		return !g.stale && a.PublicBlob(ctx, ref, d)
	}
	if time.Now().Before(last.until) {
		return last.public
	}
	r := a.renewals.start(a.hasher.Sum("public", ref.Registry, ref.Repository), func(ctx context.Context) error {
		_, err := a.renewVisibility(ref, func() (bool, error) { return a.askPublic(ctx, ref, d) })
		return err
	})
	if last.public && !g.stale && r != nil && !r.silent(ctx, loginRangePatience) {
		now, _ := a.repositories.Get(ref)
		return now.public && time.Now().Before(now.until)
	}
	return last.public
}
