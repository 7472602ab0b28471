package names

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin"
)

const (
	// After a 403 or 412, the registry is asked about another image of the repository. If that image
	// is deleted, the next one is tried, up to maxProbes. The refused client waits for the result.
	maxProbes    = 3
	probeTimeout = StalePatience / 2 // for all of them
)

// isRefusal reports whether the registry itself has refused a request.
func isRefusal(err error) bool { return oci.IsRefusal(err) && !errors.Is(err, origin.ErrHeldBack) }

// isAboutName reports whether a refusal may say that a name is deleted or blocked for everybody.
func isAboutName(err error) bool { return oci.IsGone(err) || oci.IsForbidden(err) }

// refused records an error of the registry, if that is a refusal. It counts only for the
// credentials that got it.
func (r *Resolver) refused(ctx context.Context, auth string, n Name, err error) {
	if !isRefusal(err) && !oci.IsForbidden(err) {
		return
	}
	if auth == anonymous {
		r.strangers.Add(n, r.clock.now())
	} else if r.isNewBlob(n, err) {
		r.ledger.refuseUnsaved(auth, n, r.clock.now())
		return
	}
	r.recordRefusal(ctx, auth, n, err)
}

// recordRefusal finds out how far a refusal reaches, and records it.
func (r *Resolver) recordRefusal(ctx context.Context, auth string, n Name, err error) {
	r.refusedInRepository(ctx, auth, n, err)
	r.checkPassword(ctx, auth, n, err)
}

// refusedInRepository records what a refusal means for its own repository.
func (r *Resolver) refusedInRepository(ctx context.Context, auth string, n Name, err error) {
	save := r.beginRefusal(auth, n)
	defer save()
	switch {
	case oci.IsForbidden(err):
		at := r.clock.now()
		r.forbidden(ctx, auth, n, oci.Status(err))
		if r.IsBlocked(Caller{n.Ref, auth}, err) {
			r.noteBlocked(auth, n, at)
		}
	case r.mayHaveLostRepositoryGrant(auth, n, err):
		r.refusedOutright(auth, n, err)
		r.recheckRepositoryGrant(ctx, auth, n)
	default:
		r.refusedOutright(auth, n, err)
	}
}

// noteBlocked excludes a blocked image from repository grants, and stops trusted nodes from
// vouching for it.
func (r *Resolver) noteBlocked(auth string, n Name, at time.Time) {
	if auth != anonymous {
		r.withdraw(n, at)
	}
	for _, blocked := range []Name{n, r.contentOf(n)} {
		if r.Vouches(n.Ref) && r.ledger.isUnknownTo(auth, blocked) {
			r.markLost(blocked)
		}
	}
}

// isNewBlob reports whether an error is the 404 that a push gets for each new layer. It ends no
// saved permission.
func (r *Resolver) isNewBlob(n Name, err error) bool {
	return n.Kind == Blob && oci.IsGone(err) && !r.isHeld(n)
}

// refusedAlone records a refusal that counts for exactly one name or scope.
func (r *Resolver) refusedAlone(auth string, n Name) {
	save := r.beginRefusal(auth, n)
	defer save()
	r.refuse(auth, n)
}

// refusedOutright records a refusal whose scope needs no check. A 404 counts for the name. An
// invalid token of the client counts for the whole registry. Any other refusal counts for the
// repository.
func (r *Resolver) refusedOutright(auth string, n Name, err error) {
	if !isRefusal(err) {
		return
	}
	scope := n.scope(repository)
	switch {
	case oci.IsGone(err):
		r.noteLost(auth, n)
		scope = n
	case auth == anonymous, isPassword(auth) && !n.Model: // see checkPassword
	case r.suggestsBadCredentials(auth, n, err):
		scope = n.scope(registry)
	}
	mayExist := scope != n || r.isHeld(n)
	if mayExist && !errors.Is(err, oci.ErrBadCredentials) {
		r.withhold(auth, n)
	}
	if auth != anonymous && oci.Status(err) == http.StatusUnauthorized {
		r.ledger.refuse(auth, scope, r.clock.now()) // for other hosts too, because it is not about an address
	}
	r.refuse(auth, scope)
}

// forbidden records a 403 or 412, and finds out whether it is about one image or the repository.
// Until that is known, it counts for the repository.
func (r *Resolver) forbidden(ctx context.Context, auth string, n Name, status int) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
	defer cancel()
	if status == http.StatusForbidden {
		if r.ledger.barredAt(auth, n).IsZero() {
			defer r.checkBar(ctx, auth, n) // unless another image has lifted the bar by then
		}
		r.bar(auth, n)
	}
	r.refuse(auth, n.scope(unchecked))
	r.refuseImage(auth, n)
	// The tag may have moved to a blocked image, while the registry still allows its former one.
	if image := r.contentOf(n); n.Kind == Tag && image.Digest != "" && r.wasReadable(auth, r.records.get(n), image) {
		if r.probe(ctx, headOf(auth, image, ownNode)) == nil {
			return
		}
		r.refuseImage(auth, image)
	}
	r.withhold(auth, n)
	if r.allowsOtherImage(ctx, auth, n) {
		r.refuse(auth, n) // again, because the image that was just allowed may name this content
		r.ledger.block(auth, n)
	}
}

// allowsOtherImage asks the registry about other images than a refused one, and records its responses.
func (r *Resolver) allowsOtherImage(ctx context.Context, auth string, refused Name) bool {
	for _, other := range r.otherImages(auth, refused) {
		err := r.probe(ctx, headOf(auth, other, ownNode))
		r.refusedOutright(auth, other, err)
		if !oci.IsGone(err) {
			return err == nil
		}
	}
	return false
}

// IsBlocked reports whether the error that a caller has just got is known to be about one image. Some
// registries also send a 403 for a wrong password.
func (r *Resolver) IsBlocked(c Caller, err error) bool {
	if oci.Status(err) == http.StatusForbidden {
		return r.ledger.refusalOf(c.Auth, Name{Ref: c.Ref, Kind: unchecked}).IsZero()
	}
	return oci.Status(err) == http.StatusPreconditionFailed
}

// WasRefused reports whether the registry has refused a caller its whole repository, and has allowed
// it nothing since. Earlier runs count once an outage or a refusal has claimed the login.
func (r *Resolver) WasRefused(c Caller) bool {
	scope := Name{Ref: c.Ref, Kind: repository}
	lastAllowed := r.ledger.raw(c.Auth, scope.scope(unchecked)).at // each permission lifts that scope
	return r.ledger.refusedAt(c.Auth, scope).After(lastAllowed)
}

// refuseImage records a refusal for a name and, if that is an index, for the images in it.
func (r *Resolver) refuseImage(auth string, n Name) {
	r.refuse(auth, n)
	if n.Kind != Manifest {
		return
	}
	index, _ := r.local(Caller{n.Ref, auth}, n.Digest)
	for _, image := range imagesIn(n.Ref, index) {
		r.refuse(auth, image)
	}
}

func imagesIn(ref oci.Ref, index Document) (images []Name) {
	for _, p := range oci.Parts(index.Data) {
		if p.Manifest {
			images = append(images, partName(ref, p))
		}
	}
	return images
}

// otherImages returns a few manifests that a caller could read in the repository of a refused name.
// The manifest that names the refused content comes last, because it may be blocked with it.
func (r *Resolver) otherImages(auth string, refused Name) (images []Name) {
	parent := ManifestName(refused.Ref, r.ledger.raw(auth, refused).via)
	for _, rec := range r.records.in(refused.Ref) {
		image := ManifestName(refused.Ref, rec.Digest)
		if !rec.Name.isImage() || rec.Digest == "" {
			continue
		}
		if image != parent && !slices.Contains(images, image) && r.wasReadable(auth, rec, image) {
			images = append(images, image)
		}
		if len(images) == maxProbes {
			return images
		}
	}
	if r.wasReadable(auth, Record{}, parent) {
		images = append(images, parent)
	}
	return images
}

// wasReadable reports whether a caller could read the image of a record until the last 403 or 412.
func (r *Resolver) wasReadable(auth string, rec Record, image Name) bool {
	allowed := later(r.ledger.raw(auth, image).at, later(rec.PublicAt, rec.Labelled))
	if r.isHeld(image) && !r.ledger.isUnknownTo(auth, image) {
		allowed = later(allowed, r.ledger.raw(auth, image.scope(repository)).at) // by a repository grant
	}
	return allowed.After(r.ledger.surelyRefusedAt(auth, image))
}

// probe asks the registry whether a caller may read a manifest. It records a permission, and
// excludes a blocked image from repository grants. It does not record a refusal for the
// credentials: the function that calls it does.
func (r *Resolver) probe(ctx context.Context, q Query) error {
	q = r.withDecision(q)
	q.background = true
	at := r.clock.now()
	resp, err := r.send(ctx, q, "")
	if oci.Status(err) == http.StatusPreconditionFailed && q.Auth != anonymous {
		r.withdraw(q.Name, at)
	}
	if err != nil {
		return err
	}
	resp.Body.Close()
	if oci.IsHTML(resp.Header) {
		return oci.ErrPage
	}
	r.allowed(q, Document{Digest: q.Digest, Size: -1}, at)
	return nil
}

// refuse records a refusal for a name or a scope. It counts for other hosts only if this node
// could read the repository before, because otherwise the registry may be refusing only this
// node's address. A refusal of credentials for the whole registry always counts for other hosts.
func (r *Resolver) refuse(auth string, scope Name) {
	r.outages.Remove(scope.Ref) // the registry is there
	if auth != anonymous {
		local := scope.Kind != registry && !r.isReadable(scope.Ref)
		r.ledger.refuseLogin(auth, scope, refusalAt(r.clock.now(), local))
		return
	}
	if scope.Kind == repository && r.isOpen(scope.Ref) {
		defer signal(r.upkeepDue)
	}
	r.ledger.refuseAnonymous(RefusalKey{Key: r.ledger.key(anonymous, scope), Local: !r.isReadable(scope.Ref)}, r.clock.now())
	r.noteChange()
}

// RepositoryKey returns the hash that stands for a repository in Saved.Readable.
func RepositoryKey(ref oci.Ref) Hash { return Name{Ref: ref, Kind: repository}.Key() }

// noteReadable records that the registry has let this very node read a repository.
func (r *Resolver) noteReadable(ref oci.Ref) {
	if !r.isReadable(ref) {
		r.readable.Add(RepositoryKey(ref), struct{}{})
		r.noteChange()
	}
}

// HasRead reports whether the registry has ever let this node read a repository.
func (r *Resolver) HasRead(ref oci.Ref) bool { return r.isReadable(ref) }

func (r *Resolver) isReadable(ref oci.Ref) bool {
	_, ok := r.readable.Get(RepositoryKey(ref))
	return ok
}

// noteLost records that a name is deleted, unless the registry may only hide it from this caller.
func (r *Resolver) noteLost(auth string, n Name) {
	m := r.records.get(n).Meaning
	_, reader := r.ledger.own(auth, r.contentOf(n))
	if auth == anonymous {
		reader = r.wasLastPublic(n, m) && r.isReadable(n.Ref)
	}
	if auth != anonymous && (reader || r.hasRepositoryGrant(auth, n)) {
		r.withdraw(n, r.clock.now())
	}
	if reader {
		r.markLost(n)
	}
}

// wasLastPublic reports whether the last response about a name went to an anonymous request. Even
// then m.PublicAt may be earlier than m.At, because PublicAt has the date of the token.
func (r *Resolver) wasLastPublic(n Name, m Meaning) bool {
	byOldToken := m.At.Sub(m.PublicAt) < r.cfg.GrantTTL && !r.lastLogin(n).After(m.PublicAt)
	return byOldToken || !m.PublicAt.Before(m.At)
}

// markLost records that the registry no longer gives the newest version of a name.
func (r *Resolver) markLost(n Name) {
	if m := r.records.get(n).Meaning; !m.At.IsZero() {
		m.LostAt = r.clock.now()
		r.learn(n, m, nil)
	}
}
