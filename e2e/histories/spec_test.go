// Package histories checks promises about names with random histories of a registry, nodes, operators
// and clients. This file and passwords_test.go are the specification. It knows only what the registry
// has said to each node, and which pulls and pins have worked.
package histories

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// The settings of all nodes.
const (
	stale        = time.Hour
	stalePrivate = 12 * time.Minute
	accessTTL    = time.Minute
	refusalTTL   = 10 * time.Second
	margin       = time.Minute // around the end of these, a pull may work or not
)

// name is a tag, a digest, "referrers/DIGEST" or a revision of a model, in a repository.
type name struct{ repository, reference string }

func (n name) isDigest() bool { return strings.HasPrefix(n.reference, "sha256:") }
func (n name) isList() bool   { return strings.HasPrefix(n.reference, "referrers/") }
func (n name) isBlob() bool   { return strings.HasPrefix(n.reference, "blobs/") }

// response is what the registry has said to a node.
type response struct {
	order       int // from 1
	at          time.Time
	decided     time.Time // when the token was issued; a permission is no newer than that
	node        int
	born        int    // see spec.born
	password    string // "" for an anonymous request
	name               // empty if the token server has refused the password
	status      int
	version     string // what the name stood for, if the status is 200
	index       string // the version of which the name is a part, if it is the manifest of a platform
	seedRunning bool
	// Nodes do not see why they were refused:
	blocked string // the version that a scanner has blocked
	banned  bool   // the registry refuses the node's address
}

func (r response) isForbidden() bool {
	return r.status == http.StatusForbidden || r.status == http.StatusPreconditionFailed
}

// mayFollow reports whether a node may take a response for newer than another. Two nodes cannot tell
// the order of responses that they got at the same time.
func (r response) mayFollow(other response) bool {
	return r.order > other.order || r.order > 0 && r.node != other.node && r.at.Equal(other.at)
}

// ends reports whether a response may end what its password was allowed of a name. A 404 counts for one
// name, the failure of the password itself for all images, and any other at most for the repository.
func (r response) ends(n name) bool {
	switch {
	case r.status == http.StatusOK:
		return false
	case r.status == http.StatusNotFound:
		return r.name == n
	}
	return r.repository == n.repository || r.repository == "" && n.repository != model
}

// mustEnd reports whether a response has to end a version of a name. A 403 or 412 for another image
// need not, once the registry has allowed something else in the repository.
func (s *spec) mustEnd(r response, n name, version string) bool {
	if !r.isForbidden() || r.repository == model || r.name == n || r.name == (name{n.repository, version}) {
		return r.ends(n)
	}
	allowed := s.last(func(o response) bool { return o.isImageOf(r.repository) && o.password == r.password })
	return r.ends(n) && allowed.order < r.order
}

// isCheckedElsewhere reports whether a refusal was for another image, and a second trusted node has
// found that out at the same time.
func (s *spec) isCheckedElsewhere(r response, n name, version string) bool {
	otherImage := r.isForbidden() && r.name != n && r.reference != version
	allowed := s.last(func(o response) bool { return o.isImageOf(r.repository) && o.password == r.password })
	return s.sharing == fromAnyone && otherImage && allowed.mayFollow(r)
}

// mayEnd reports whether a response may end a version for a client.
func (s *spec) mayEnd(r response, q request, version string) bool {
	image := name{q.repository, version}
	switch {
	case r.banned && r.node != q.node && !s.couldRead(r):
		return false
	case r.blocked == "" || r.repository != q.repository:
		return r.ends(q.name) || r.ends(image) || r.ends(r.name) && (r.isBlob() || r.index == version)
	}
	return r.name == q.name || r.blocked == version || !s.canCheck(r, q, version)
}

// canCheck reports whether the nodes can find out that a scanner has blocked only one image. They
// need another version that they could read before, and no other refusal may mislead them.
func (s *spec) canCheck(block response, q request, version string) bool {
	readBy := func(node int) bool {
		return s.last(func(r response) bool {
			return r.node == node && r.password == block.password && r.name == q.name && r.version == version && r.order < block.order
		}).order > s.started[node]
	}
	misleading := s.last(func(r response) bool {
		return r.repository == q.repository && r.password == block.password && r.status != http.StatusOK && r.blocked != block.blocked
	})
	bySeed := block.password == "" && s.running[seed] && s.started[block.node] < block.order && readBy(seed)
	return misleading.order == 0 && !q.isList() && (readBy(block.node) || bySeed) && s.lastLimit.Before(block.at.Add(-margin))
}

// hasOwnRefusal reports whether the client's node has got a 403 for which is returns true, and no
// permission to that password in the repository since. No permission to another node ends such a 403.
func (s *spec) hasOwnRefusal(q request, password string, is func(response) bool) bool {
	last := s.last(func(r response) bool {
		own := r.node == q.node && r.order > s.born[q.node] && r.password == password && r.repository == q.repository
		return own && (r.status == http.StatusOK || r.status == http.StatusForbidden && is(r))
	})
	return last.status == http.StatusForbidden && q.repository != model
}

// mayBeBanned reports whether a node cannot rule out that the registry refuses its address.
func (s *spec) mayBeBanned(q request, password string) bool {
	return s.hasOwnRefusal(q, password, func(r response) bool { return r.blocked == "" })
}

// isBanned reports whether the registry did refuse that address.
func (s *spec) isBanned(q request, password string) bool {
	isSaved := func(r response) bool { return password == "" || r.order > s.damaged[q.node] }
	return !q.isList() && s.hasOwnRefusal(q, password, func(r response) bool { return r.banned && isSaved(r) })
}

// isToldToSeed reports whether the seed has had the news of a list, also if it could not check it.
func (s *spec) isToldToSeed(r response) bool {
	return r.isList() && r.seedRunning && s.running[seed] && r.order > s.started[seed]
}

// couldRead reports whether the node that got a response had read its repository before.
func (s *spec) couldRead(refusal response) bool {
	return s.last(func(r response) bool {
		// The hub tells only readers that a revision is missing.
		missing := r.repository == model && refusal.repository == model && r.status == http.StatusNotFound
		return r.node == refusal.node && (r.isImageOf(refusal.repository) || missing) && r.order < refusal.order
	}).order > refusal.born
}

func (r response) isImageOf(repository string) bool {
	return r.repository == repository && r.status == http.StatusOK && !r.isBlob()
}

// request is what a client wants.
type request struct {
	node     int
	password string
	name
}

// held is a version of which a node has got all parts.
type held struct {
	request
	version         string
	public, private bool // neither, if the node may have it under either name
	pinned          bool
	order           int // of the last response before it was complete
}

// given is a version that a client has got for a name.
type given struct {
	request
	version string
	// Its node has dated the version by a response between these two.
	earliest, latest int
}

// spec is all that has happened.
type spec struct {
	responses []response
	held      []held
	given     []given
	lastLimit time.Time // of a 429, after which nodes pause their checks
	vouch     bool
	sharing   sharing
	running   [nodes]bool
	// The order of the last response before each node got its disk, and before it last started.
	born, started [nodes]int
	savedSince    [nodes]int // the same, before it may last have lost its file of grants
	damaged       [nodes]int // the same, before that file was last damaged
}

// last returns the newest response for which is returns true, or an empty one.
func (s *spec) last(is func(response) bool) response {
	for _, r := range slices.Backward(s.responses) {
		if is(r) {
			return r
		}
	}
	return response{}
}

// knownAt reports whether a node, or the trusted seed if that is running, has got a response.
func (s *spec) knownAt(node int, r response) bool {
	return (r.node == node || r.node == seed && s.running[seed]) && r.order > s.born[r.node]
}

// countsAt reports whether a refusal has to count on a node.
func (s *spec) countsAt(node int, r response) bool {
	return s.knownAt(node, r) && (r.node == node || s.couldRead(r))
}

// named returns the last response in which a name stood for a version.
func (s *spec) named(n name, version string) response {
	return s.last(func(r response) bool { return r.name == n && r.version == version })
}

// noteGiven records that a client has got a version, from memory or just now from the registry.
func (s *spec) noteGiven(q request, version string) {
	own := s.last(func(r response) bool { return r.name == q.name && r.version == version && r.node == q.node })
	earliest := own.order
	if own.order <= s.born[q.node] {
		earliest = 1 + slices.IndexFunc(s.responses, func(r response) bool { return r.name == q.name && r.version == version })
	}
	s.given = append(s.given, given{q, version, earliest, s.named(q.name, version).order})
}

// gaveOther reports whether a client of the same host has got another version for which is returns true.
func (s *spec) gaveOther(q request, version string, is func(given) bool) bool {
	return slices.ContainsFunc(s.given, func(g given) bool { return g.node == q.node && g.name == q.name && g.version != version && is(g) })
}

// mustNotGet returns why a client must not get a version in an outage, or "" if it may.
func (s *spec) mustNotGet(q request, version string, limited bool) string {
	named := s.named(q.name, version)
	newest := s.last(func(r response) bool {
		return r.name == q.name && r.version != "" && (s.knownAt(q.node, r) || s.isToldToSeed(r))
	})
	switch {
	case !q.isDigest() && named.order == 0:
		return "the name has never meant that"
	case q.isList() && newest.order > named.order:
		return "an old list hides referrers"
	case s.gaveOther(q, version, func(g given) bool { return g.earliest > named.order }):
		return "time runs backwards"
	case s.vouch && !limited:
		return ""
	}

	gives := func(r response) bool { return r.repository == q.repository && r.version == version }
	outlasts := func(permission, refusal response) bool {
		ofTag := refusal.name == q.name && !q.isDigest() && refusal.status != http.StatusUnauthorized
		if ofTag && q.repository != model && !named.mayFollow(refusal) {
			return false // a permission for the digest does not undo that
		}
		if refusal.status == http.StatusUnauthorized && permission.decided.Before(refusal.at.Add(-time.Millisecond)) {
			return false
		}
		return permission.mayFollow(refusal)
	}
	public := s.last(func(r response) bool { return r.password == "" && gives(r) })
	refused := s.last(func(r response) bool {
		ends := r.password == "" && s.mustEnd(r, q.name, version)
		return ends && s.countsAt(q.node, r) && !s.isCheckedElsewhere(r, q.name, version)
	})
	if outlasts(public, refused) && !s.isBanned(q, "") && (q.isDigest() || time.Since(public.at) < stale+margin) {
		return ""
	}
	own := s.mayKnowOf(q, gives)
	refused = s.last(func(r response) bool {
		return r.password == q.password && s.mustEnd(r, q.name, version) && s.mustHeed(q.node, r)
	})
	granted := outlasts(own, refused) && time.Since(own.at) < stalePrivate+margin
	if q.password != "" && !s.isBanned(q, q.password) && (granted || s.mayGetByRepositoryGrant(q, version)) {
		return ""
	}
	return "the registry's last response is not a permission"
}

// mustGet returns the response with the oldest version that will do for a client in an outage: the
// newest version that the mesh surely has for it. The response is empty if the client may get none.
func (s *spec) mustGet(q request, limited bool) response {
	if q.isDigest() {
		if s.mustServe(q, q.reference, true, limited) {
			return response{version: q.reference}
		}
		return response{}
	}
	newest := s.last(func(r response) bool { return r.name == q.name && r.version != "" })
	return s.last(func(r response) bool {
		ownPassword := r.password == q.password && r.password != ""
		known := s.knownAt(q.node, r) || ownPassword && s.mustKnow(q.node, r)
		if r.name != q.name || r.version == "" || !known || q.isList() && r.version != newest.version {
			return false
		}
		overtaken := s.gaveOther(q, r.version, func(g given) bool { return g.latest > r.order })
		isNewest := s.last(func(o response) bool { return o.name == q.name && o.version != "" && o.version != r.version }).order < r.order
		return !overtaken && s.mustServe(q, r.version, isNewest, limited)
	})
}

// mustServe reports whether the mesh has all of a version, and a client may have it.
func (s *spec) mustServe(q request, version string, isNewest, limited bool) bool {
	gives := func(r response) bool {
		return r.repository == q.repository && r.version == version && (r.name == q.name || q.isDigest())
	}
	// A permission is of no use after a refusal. An earlier version also ends if a later one is deleted or blocked.
	stands := func(permission response) bool {
		refusal := s.last(func(r response) bool {
			tokenIsOlder := permission.decided.Before(r.at) && r.node != permission.node
			if !r.mayFollow(permission) && !tokenIsOlder {
				return false
			}
			aboutName := r.status == http.StatusNotFound || r.isForbidden()
			if !isNewest && aboutName && r.repository == q.repository {
				return true
			}
			return (r.password == permission.password || r.password == q.password && aboutName) && s.mayEnd(r, q, version)
		})
		return permission.order > 0 && refusal.order == 0 && !s.mayBeBanned(q, permission.password)
	}
	public := s.last(func(r response) bool { return r.password == "" && gives(r) && s.knownAt(q.node, r) })
	isOwn := func(h held) bool {
		own := s.permissionFor(h)
		if q.repository == model && public.order > own.order {
			return false // its files are now looked for under their public names
		}
		sameRequest := h.private && h.name == q.name && h.password == q.password
		recent := time.Since(own.at) < stalePrivate-margin
		usable := sameRequest && recent && s.mustKnow(q.node, own)
		return usable && stands(own)
	}
	// No digest proves which files a commit has, so the list of just any host does not count.
	listed := q.repository != model || s.last(func(r response) bool { return r.reference == version && r.version != "" && s.knownAt(q.node, r) }).order > 0

	for _, h := range s.held {
		switch {
		case h.repository != q.repository || h.version != version || !s.running[h.node]:
		case h.public && listed && stands(public) && time.Since(public.at) < stale-margin:
			return true
		case isOwn(h), s.mustGetByRepositoryGrant(q, h):
			return true
		case s.vouch && !limited && s.isPinned(seed, q.name, version):
			return true
		}
	}
	return false
}

// isPinned reports whether a running node has pinned a version under a name.
func (s *spec) isPinned(node int, n name, version string) bool {
	return s.running[node] && slices.ContainsFunc(s.held, func(h held) bool {
		sameImage := h.version == version && (h.name == n || n.isDigest())
		return h.pinned && h.node == node && sameImage
	})
}

// overdue returns what the nodes should have asked a registry that has been well for a while, or "".
// The seed has to know the public tags that hosts use, and what hosts were refused. Pins must not expire.
func (s *spec) overdue() string {
	anonymousAt := func(node int, n name) response {
		return s.last(func(r response) bool {
			return r.node == node && r.order > s.born[node] && r.password == "" && (r.name == n || r.ends(n) && (!r.isForbidden() || s.mustEnd(r, n, "")))
		})
	}
	for _, h := range s.held {
		host, atSeed := anonymousAt(h.node, h.name), anonymousAt(seed, h.name)
		outdated := s.last(func(r response) bool { return (r.name == h.name || r.ends(h.name)) && r.version != host.version }).order > host.order
		newest := s.last(func(r response) bool {
			return r.node == seed && r.name == h.name && r.order > atSeed.order && r.version != "" && r.version != atSeed.version
		})
		seedRefused := s.last(func(r response) bool { return r.node == seed && r.ends(h.name) })
		endedAtSeed := s.last(func(r response) bool { // a ban closes the repository for the seed's own clients
			toSeed := r.node == seed && r.password == "" && r.repository == h.repository
			endsImage := r.banned || r.reference == atSeed.version
			return toSeed && r.isForbidden() && endsImage
		})
		renewed := s.last(func(r response) bool { // a node may take a trusted node's refusal for its own
			adopted := s.sharing == fromAnyone && r.password == "" && r.status == http.StatusUnauthorized && r.ends(h.name)
			return adopted || r.order == host.order
		})
		switch {
		case !s.running[h.node]:
		case h.pinned && time.Since(renewed.at) > stale/7+margin:
			return fmt.Sprintf("node %d has not renewed its pin of %v", h.node, h.name)
		case s.sharing == fromAnyone: // the seed may have believed the report of a host
		case !s.running[seed], h.isDigest(), atSeed.order > host.order, atSeed.version == host.version, time.Since(host.at) > stale/2:
		case atSeed.banned, !s.last(func(r response) bool { return r.banned }).at.Before(host.at): // the seed has tried
		case host.version != "" && min(host.order, seedRefused.order) > h.order: // the host has only checked that refusal
		case host.version == "" && newest.order > 0: // the seed has seen a private version, and gives strangers none
		case host.version == "" && endedAtSeed.order > atSeed.order: // it gives strangers nothing already
		case !outdated && (host.version != "" || host.order > s.started[h.node]):
			return fmt.Sprintf("the seed has missed %+v", host)
		}
	}
	return ""
}
