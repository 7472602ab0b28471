// Package histories checks promises about names with random histories of a registry, nodes, operators
// and clients. This file is the specification. It knows only what the registry has said to each node,
// and which pulls and pins have worked.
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
	refusalTTL   = 10 * time.Second
	margin       = time.Minute // around the end of these, a pull may work or not
)

// name is a tag, a digest, "referrers/DIGEST" or a revision of a model, in a repository.
type name struct{ repository, reference string }

func (n name) isDigest() bool { return strings.HasPrefix(n.reference, "sha256:") }

// response is what the registry has said to a node.
type response struct {
	order    int // from 1
	at       time.Time
	node     int
	password string // "" for an anonymous request
	name            // empty if the token server has refused the password
	status   int
	version  string // what the name stood for, if the status is 200
}

// ends reports whether a response ends what its password was allowed of a name. A 404 counts for one
// name, a 401 or 403 for the repository, and a refusal by the token server for all images.
func (r response) ends(n name) bool {
	switch {
	case r.status == http.StatusOK:
		return false
	case r.status == http.StatusNotFound:
		return r.name == n
	}
	return r.repository == n.repository || r.repository == "" && n.repository != model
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

// spec is all that has happened.
type spec struct {
	responses []response
	held      []held
	vouch     bool
	running   [nodes]bool
	// The order of the last response before each node got its disk, and before it last started.
	born, started [nodes]int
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

// isOwn reports whether the client's password has got a response since its node last started.
func (s *spec) isOwn(q request, r response) bool {
	return q.password != "" && r.password == q.password && r.node == q.node && r.order > s.started[q.node]
}

// mustNotGet returns why a client must not get a version in an outage, or "" if it may.
func (s *spec) mustNotGet(q request, version string, limited bool) string {
	named := s.last(func(r response) bool { return r.name == q.name && r.version == version })
	newest := s.last(func(r response) bool { return r.name == q.name && r.version != "" && s.knownAt(q.node, r) })
	switch {
	case !q.isDigest() && (named.order == 0 || newest.order > named.order):
		return "time runs backwards"
	case s.vouch && !limited:
		return ""
	}

	gives := func(r response) bool { return r.repository == q.repository && r.version == version }
	public := s.last(func(r response) bool { return r.password == "" && gives(r) })
	refused := s.last(func(r response) bool { return r.password == "" && r.ends(q.name) && s.knownAt(q.node, r) })
	if public.order > refused.order && (q.isDigest() || time.Since(public.at) < stale+margin) {
		return ""
	}
	own := s.last(func(r response) bool { return s.isOwn(q, r) && gives(r) })
	refused = s.last(func(r response) bool { return s.isOwn(q, r) && r.ends(q.name) })
	if own.order > refused.order && time.Since(own.at) < stalePrivate+margin {
		return ""
	}
	return "the registry's last word is not a permission"
}

// mustGet returns the version that a client must get in an outage, or "" if it may get none.
func (s *spec) mustGet(q request, limited bool) string {
	version := s.last(func(r response) bool { return r.name == q.name && r.version != "" }).version
	if q.isDigest() {
		version = q.reference
	}
	gives := func(r response) bool {
		return r.repository == q.repository && r.version == version && (r.name == q.name || q.isDigest())
	}
	// An earlier permission is of no use after a refusal, or after the name has meant something else.
	undone := func(password string) int {
		return s.last(func(r response) bool {
			refusal := r.ends(q.name) || r.ends(name{q.repository, version}) || r.ends(r.name) && strings.HasPrefix(r.reference, "blobs/")
			return refusal && (r.password == password || r.password == q.password && r.status == http.StatusNotFound) ||
				r.name == q.name && r.version != "" && r.version != version
		}).order
	}
	public := s.last(func(r response) bool { return r.password == "" && gives(r) && s.knownAt(q.node, r) })
	own := s.last(func(r response) bool { return s.isOwn(q, r) && gives(r) })
	// No digest proves which files a commit has, so the list of just any host does not count.
	listed := q.repository != model || s.last(func(r response) bool { return r.reference == version && r.version != "" && s.knownAt(q.node, r) }).order > 0

	for _, h := range s.held {
		switch {
		case h.repository != q.repository || h.version != version || !s.running[h.node]:
		case h.public && listed && public.order > undone("") && time.Since(public.at) < stale-margin:
			return version
		case h.request == q && h.private && h.order >= own.order && own.order > undone(q.password) && time.Since(own.at) < stalePrivate-margin:
			return version
		case s.vouch && !limited && s.isPinned(q.name, version):
			return version
		}
	}
	return ""
}

// isPinned reports whether the running seed has pinned a version under a name.
func (s *spec) isPinned(n name, version string) bool {
	return s.running[seed] && slices.ContainsFunc(s.held, func(h held) bool {
		return h.pinned && h.node == seed && h.version == version && (h.name == n || n.isDigest())
	})
}

// overdue returns what the nodes should have asked a registry that has been well for a while, or "".
// The seed has to know the public tags that hosts use, and what hosts were refused. Pins must not expire.
func (s *spec) overdue() string {
	anonymousAt := func(node int, n name) response {
		return s.last(func(r response) bool {
			return r.node == node && r.order > s.born[node] && r.password == "" && (r.name == n || r.ends(n))
		})
	}
	for _, h := range s.held {
		host, atSeed := anonymousAt(h.node, h.name), anonymousAt(seed, h.name)
		outdated := s.last(func(r response) bool { return (r.name == h.name || r.ends(h.name)) && r.version != host.version }).order > host.order
		newest := s.last(func(r response) bool {
			return r.node == seed && r.name == h.name && r.order > atSeed.order && r.version != "" && r.version != atSeed.version
		})
		switch {
		case !s.running[h.node]:
		case h.pinned && time.Since(host.at) > stale/7+margin:
			return fmt.Sprintf("node %d has not renewed its pin of %v", h.node, h.name)
		case !s.running[seed], h.isDigest(), atSeed.order > host.order, atSeed.version == host.version, time.Since(host.at) > stale/2:
		case host.version == "" && newest.order > 0: // the seed has seen a private version, and gives strangers none
		case !outdated && (host.version != "" || host.order > s.started[h.node]):
			return fmt.Sprintf("the seed has missed %+v", host)
		}
	}
	return ""
}
