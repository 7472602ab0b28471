package exchange

import (
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
)

// Most private images are built on a public one. If the mesh has such a layer already, a client's
// request joins the swarm of the public name. The client's registry and credentials stay its origin,
// so a holder that is slow or gone costs no more than in any other pull. Seeds cannot read for that
// swarm, so if it fails, the request tries the private name.
//
// Only gossip decides, so the choice takes no time and sends nothing. Only complete copies count:
// a client can make a node begin to fetch any digest, but only the right bytes complete it.

// prefersPublicCopy reports whether a private blob that is not on disk is fetched under its public
// name. w has the public name.
func (x *Exchange) prefersPublicCopy(w demand, private digest.Digest) bool {
	switch {
	case x.gossip == nil, w.Kind != fetch.Layer, w.ownNameOnly:
		return false
	case w.purpose == toStore: // pins and the other nodes of a preheat expect the private name
		return false
	case !w.From.Has(fetch.Origin), w.PublicName != "": // the caller looks under both names
		return false
	case x.pulls.get(private) != nil:
		return false
	}
	publicNear, publicAnywhere := x.gossip.HasWhole(w.Digest)
	privateNear, privateAnywhere := x.gossip.HasWhole(private)
	switch {
	case !publicAnywhere:
		return false
	case x.pulls.get(w.Digest) != nil:
		return true
	case publicNear:
		return !privateNear
	}
	return !privateAnywhere && !x.cfg.Swarm.KeepInZone
}

// pullName returns the name under which a blob is being fetched, or else its storeName.
func (x *Exchange) pullName(q fetch.Request) digest.Digest {
	name := storeName(q)
	if x.pulls.get(name) == nil && x.pulls.get(q.Digest) != nil {
		return q.Digest
	}
	return name
}
