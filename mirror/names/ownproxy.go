package names

import (
	"context"
	"fmt"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

// A client may use the company's proxy while this node has none. If the node cannot connect to the
// registry, it sends such a client there at once, unless the mesh has all that the client asks
// for. That exception saves downloads, and keeps pulls working if the registry is down for the
// client too.

// ErrNeedsProxy means that the client should ask the registry through its own proxy.
var ErrNeedsProxy = fmt.Errorf("%w, and lacks the client's proxy", errUnreached)

// tagCheckTimeout is how long such a client waits for a trusted node to ask the registry.
const tagCheckTimeout = 2 * time.Second

// needsProxy reports whether the rules of this file apply to a request. They do not if this node
// has ever read the repository, even before a restart. Then the failure is an ordinary outage.
func (r *Resolver) needsProxy(ctx context.Context, ref oci.Ref) bool {
	if ctx.Value(ownWayKey{}) == nil || ref.Model || r.isReadable(ref) {
		return false
	}
	return r.registries.NeedsProxy(ctx, ref.Registry)
}

// resolveWithoutProxy returns a manifest only if the pull can succeed without this node reaching
// the registry.
func (r *Resolver) resolveWithoutProxy(ctx context.Context, q Query) (Document, error) {
	if !r.isKnownToMesh(ctx, q.Name) {
		return Document{}, ErrNeedsProxy
	}
	current := r.currentDigest(ctx, q.Name)
	doc, err := r.inOutage(ctx, q, ErrNeedsProxy)
	if err != nil {
		return Document{}, err
	}
	if doc.missing {
		return Document{}, oci.ErrNotFound
	}
	if current != "" && doc.Digest != current {
		return Document{}, ErrNeedsProxy
	}
	// containerd chooses a source for each blob. Other clients stay where they got the manifest.
	if q.Kind == Tag || ctx.Value(ownWayKey{}) != certainOwnWay {
		image := option{private: q.Auth != anonymous || r.Vouches(q.Ref)}
		image.Digest = doc.Digest
		if r.stockOf(ctx, q.Name, image).level == incomplete {
			return Document{}, ErrNeedsProxy
		}
	}
	r.noteFailure(q.caller(), q.Name, ErrNeedsProxy)
	return doc, nil
}

// isKnownToMesh reports whether a search for a manifest is worth the client's time.
func (r *Resolver) isKnownToMesh(ctx context.Context, n Name) bool {
	if n.Kind == Manifest {
		return r.isInMesh(ctx, n.Ref, n.Digest)
	}
	versions := r.versions(n, r.recall(ctx, Question{Name: n}, true))
	return r.Vouches(n.Ref) || versions[0].Target != Target{}
}

// currentDigest has a trusted node ask the registry for the digest of a tag. It returns "" if no
// trusted node knows.
func (r *Resolver) currentDigest(ctx context.Context, n Name) digest.Digest {
	if n.Kind != Tag {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, tagCheckTimeout)
	defer cancel()
	if m, ok := r.askWitness(ctx, Question{Name: n, Mode: Watched, MaxAge: r.cfg.TagShare}); ok {
		return m.Digest
	}
	return ""
}

// isInMesh reports whether some node has a public or private copy of a blob or manifest.
func (r *Resolver) isInMesh(ctx context.Context, ref oci.Ref, d digest.Digest) bool {
	ctx, cancel := context.WithTimeout(ctx, imageSearchTimeout)
	defer cancel()
	return r.mesh().Inventory.Count(ctx, []fetch.Copy{r.meshCopy(ref, d, true)}) > 0
}
