package names

import (
	"errors"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

// This file says with which registries and repositories this node may deal without a client's own
// request: those that the operator has listed, and those that have responded to this node.

// Listed reports whether the operator has configured or allowed the registry of a repository.
func (r *Resolver) Listed(ref oci.Ref) bool {
	switch {
	case ref.Model && r.hub != nil:
		return true
	case r.registries.Listed(ref.Registry), strings.EqualFold(ref.Registry, r.cfg.DefaultRegistry):
		return true
	}
	return !ref.Model && r.cfg.Allowed != nil && r.cfg.Allowed(oci.Canonical(ref.Registry))
}

// MayAskForPeer reports whether the registry of a repository is Listed, or this node has
// already got public names from it.
func (r *Resolver) MayAskForPeer(ref oci.Ref) bool {
	return r.Listed(ref) || r.usedRegistries.Contains(ref.Registry)
}

// mayRecall reports whether this node may ask trusted nodes about a repository in an outage. A
// registry that has never responded is not down: a firewall may keep this host from it.
func (r *Resolver) mayRecall(ref oci.Ref) bool {
	_, responded := r.readable.Get(registryKey(ref))
	return responded || r.Listed(ref) || r.Vouches(ref)
}

// noteResponse records that a registry has responded, unless err says that it has not.
func (r *Resolver) noteResponse(ref oci.Ref, err error) {
	var failure *origin.Error
	if err == nil || errors.As(err, &failure) && failure.Status != 0 {
		r.noteContact(registryKey(ref))
	}
}

func registryKey(ref oci.Ref) Hash { return Name{Ref: ref}.scope(registry).Key() }

// RepositoryKey returns the hash that stands for a repository in Saved.Readable.
func RepositoryKey(ref oci.Ref) Hash { return Name{Ref: ref, Kind: repository}.Key() }

// noteReadable records that the registry has let this very node read a repository.
func (r *Resolver) noteReadable(ref oci.Ref) {
	r.outages.Remove(ref)
	r.noteContact(RepositoryKey(ref))
}

func (r *Resolver) noteContact(key Hash) {
	if _, known := r.readable.Get(key); !known {
		r.readable.Add(key, struct{}{})
		r.noteChange()
	}
}

// HasRead reports whether the registry has ever let this node read a repository.
func (r *Resolver) HasRead(ref oci.Ref) bool { return r.isReadable(ref) }

func (r *Resolver) isReadable(ref oci.Ref) bool {
	_, ok := r.readable.Get(RepositoryKey(ref))
	return ok
}
