package histories

import (
	"net/http"
	"slices"
	"time"
)

// This file is the part of the specification that is about passwords.

// sharing says whose grants the nodes take from each other.
type sharing string

const (
	notShared  sharing = "off"
	fromSeed   sharing = "only the seed is trusted"
	fromAnyone sharing = "all nodes are trusted"
)

func (s *spec) trusts(node int) bool { return node == seed || s.sharing == fromAnyone }

func (s *spec) sharesFrom(node int) bool { return s.sharing != notShared && s.trusts(node) }

// mayKnow reports whether a node may count a permission to a password.
func (s *spec) mayKnow(node int, r response) bool {
	return r.node == node && r.order > s.born[node] || s.sharesFrom(r.node)
}

// mustKnow reports whether a node has to count such a permission. Restarts make no difference.
func (s *spec) mustKnow(node int, r response) bool {
	if r.order <= max(s.savedSince[r.node], s.damaged[node]) {
		return false
	}
	return r.node == node || s.sharesFrom(r.node) && s.running[r.node]
}

// mustHeed reports whether a node has to count the refusal of a password.
func (s *spec) mustHeed(node int, r response) bool {
	switch {
	case r.node == node: // also if its file was damaged since
		return r.order > s.born[node]
	case s.sharing == notShared:
		return false
	case r.repository != "" && !s.couldRead(r): // it may be meant for one address
		return false
	}
	allowed := s.last(func(o response) bool { return o.password == r.password && o.status == http.StatusOK })
	atSeed := s.sharing == fromSeed && r.seedRunning && r.order > s.savedSince[seed]
	known := s.mustKnow(node, r) || atSeed && s.running[seed]
	return known && allowed.order < r.order
}

// mayKnowOf returns the last permission to the client's password for which is returns true.
func (s *spec) mayKnowOf(q request, is func(response) bool) response {
	return s.last(func(r response) bool {
		own := r.password == q.password && r.repository == q.repository
		allowed := own && r.status == http.StatusOK
		return allowed && s.mayKnow(q.node, r) && is(r)
	})
}

// mayGetByRepositoryGrant reports whether a client may get a version that other passwords have pulled. Its
// own password must have read the repository lately, and once while strangers could not.
func (s *spec) mayGetByRepositoryGrant(q request, version string) bool {
	accepted := s.mayKnowOf(q, func(response) bool { return true })
	if s.mayKnowOf(q, s.wasPrivate).order == 0 || time.Since(accepted.at) > stalePrivate+margin {
		return false
	}
	given := s.last(func(r response) bool {
		return r.password != "" && r.version == version && s.mayKnow(q.node, r)
	})
	ended := s.last(func(r response) bool {
		aboutImage := r.name == q.name || r.name == name{q.repository, version}
		switch {
		case r.password == "", !s.mustHeed(q.node, r):
			return false
		case r.order <= s.damaged[q.node] && accepted.order > s.damaged[q.node]: // a new repository grant
			return false
		case r.password != q.password:
			blocked := aboutImage && r.status == http.StatusPreconditionFailed
			return blocked && r.node == q.node && r.order > given.order
		case aboutImage && r.status != http.StatusOK:
			return !s.mayKnowOf(q, func(o response) bool { return o.name == r.name || o.version == version }).mayFollow(r)
		}
		return s.mustEnd(r, q.name, version) && !accepted.mayFollow(r)
	})
	return ended.order == 0 && time.Since(given.at) < stale+margin
}

// wasPrivate reports whether strangers were refused the same image, or a blob, at about the time of
// a permission.
func (s *spec) wasPrivate(permission response) bool {
	return slices.ContainsFunc(s.responses, func(r response) bool {
		refused := r.password == "" && r.status != http.StatusOK
		sameImage := r.name == permission.name || r.reference == permission.version || r.isBlob()
		refused = refused && sameImage
		return refused && r.repository == permission.repository && r.at.Sub(permission.at).Abs() <= margin
	})
}

// mustGetByRepositoryGrant reports whether a client has to get a private image that another password has
// pulled. The repository was never public, and has refused nothing to valid passwords.
func (s *spec) mustGetByRepositoryGrant(q request, image held) bool {
	suspect := s.last(func(r response) bool {
		switch {
		case r.repository == "":
			return r.password == q.password
		case r.repository != q.repository:
			return false
		}
		return (r.password == "") == (r.status == http.StatusOK)
	})
	if suspect.order > 0 || !s.lastLimit.IsZero() {
		return false
	}
	isKnown := func(h held, within time.Duration) bool {
		pull := s.permissionFor(h)
		return h.private && s.mustKnow(q.node, pull) && time.Since(pull.at) < within-margin
	}
	return image.name == q.name && isKnown(image, stale) && slices.ContainsFunc(s.held, func(h held) bool {
		own := h.password == q.password && h.repository == q.repository
		// With shared grants, a node is asked only about the passwords that it knows.
		reachable := image.node == q.node || image.node == h.node
		ownImage := own && !h.isList()
		return ownImage && reachable && isKnown(h, stalePrivate)
	})
}

// permissionFor returns the response by which a client has got a version.
func (s *spec) permissionFor(h held) response {
	return s.last(func(r response) bool {
		return request{r.node, r.password, r.name} == h.request && r.version == h.version && r.order <= h.order
	})
}

// wasBlockedFor reports whether the client's password has met a deleted or blocked image in the
// repository, before the node started or on another node.
func (s *spec) wasBlockedFor(q request) bool {
	if q.password == "" || q.repository == model {
		return false
	}
	return slices.ContainsFunc(s.responses, func(r response) bool {
		own := r.password == q.password && r.repository == q.repository
		saved := r.node != q.node || r.order <= s.started[q.node]
		return own && saved && r.status > http.StatusUnauthorized
	})
}
