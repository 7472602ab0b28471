package access

import (
	"context"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Manifest is what the rules need to know of a manifest.
type Manifest struct {
	Digest digest.Digest
	Size   int64      // bytes, -1 if unknown
	Parts  []oci.Part // none if its bytes are not here
}

// Allowed takes the registry's answer that the caller may read a manifest. at is when it was asked.
func (a *Rules) Allowed(c Caller, m Manifest, at time.Time) {
	a.addGrant(c, m.Digest, Grant{At: at, Size: m.Size, confirmed: true})
	if c.Auth != "" {
		a.loggedIn.Add(c.Ref, at)
	}
	a.cover(c, m, at)
}

// AllowedEarlier takes such an answer from another node or an earlier run. It counts only during an
// outage.
func (a *Rules) AllowedEarlier(c Caller, m Manifest, at time.Time) {
	if expired := time.Now().Add(-a.grantTTL); at.After(expired) {
		at = expired
	}
	a.addGrant(c, m.Digest, Grant{At: at, Size: m.Size})
	a.cover(c, m, at)
}

// Refused takes the registry's answer that the caller may not read d, or that d is gone.
func (a *Rules) Refused(c Caller, d digest.Digest) { a.removeGrant(c, d) }

// AllowManifest returns nil if the caller may read a manifest that is here. Unless a fresh grant
// answers and again is false, it calls ask, which asks the registry and reports its answer. If the
// registry does not answer and no earlier answer serves, fallback decides.
func (a *Rules) AllowManifest(ctx context.Context, c Caller, m Manifest, again bool, ask func(context.Context) error, fallback func(error) error) error {
	allow := a.allow
	if again {
		allow = a.askAgain
	}
	g, err := allow(ctx, c, m.Digest, func(ctx context.Context) (Grant, error) {
		err := ask(ctx)
		g, _ := a.OwnGrant(c, m.Digest)
		return g, err
	}, func(err error) (Grant, error) { return Grant{}, fallback(err) })
	if err == nil && !g.At.IsZero() {
		a.cover(g.holder(c), m, g.At)
	}
	return err
}

// AllowFresh reports whether the caller may read a manifest without a question to the registry.
func (a *Rules) AllowFresh(c Caller, m Manifest) bool {
	g, ok := a.FreshGrant(c, m.Digest)
	if ok {
		a.cover(c, m, g.At)
	}
	return ok
}

// AllowStale reports whether the caller may read a manifest now that the registry does not answer.
func (a *Rules) AllowStale(c Caller, m Manifest) bool {
	g, ok := a.StaleGrant(c, m.Digest)
	if ok {
		a.cover(g.holder(c), m, g.At)
	}
	return ok
}

// MayFetchManifest reports whether the caller's grant g is enough to get the manifest d from the
// mesh. A login's grant that only comes from another manifest is not: d may be private content of
// another repository.
func (a *Rules) MayFetchManifest(c Caller, d digest.Digest, g Grant) bool {
	return c.Auth == "" || a.Confirmed(c, d, g)
}

// cover grants the parts of a manifest that the caller may read. at is the time of the manifest's own
// grant, so that all of them expire together.
func (a *Rules) cover(c Caller, m Manifest, at time.Time) {
	for _, p := range m.Parts {
		a.addGrant(c, p.Digest, Grant{At: at, Size: p.Size, via: m.Digest})
	}
}

// LastAllowed returns when the registry last let the caller read d, or now if this node has never
// asked. ok is false if that was too long ago to count during an outage.
func (a *Rules) LastAllowed(c Caller, d digest.Digest) (at time.Time, ok bool) {
	if g, usable := a.OwnGrant(c, d); usable {
		return g.At, true
	}
	return time.Now(), !a.known.Contains(a.grantKey(c, d))
}

// MaxAge returns how old another node's answer about public content may be during an outage. It is 0
// if such answers do not count.
func (a *Rules) MaxAge() time.Duration {
	if a.staleTTL <= a.grantTTL {
		return 0
	}
	return a.staleTTL
}
