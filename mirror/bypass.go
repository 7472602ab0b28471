package mirror

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/names"
)

// A snapshotter such as stargz or SOCI fetches layers for containerd, with settings and logins of
// its own. If those are wrong, the snapshotter goes to the registry and nothing fails. The only
// sign is that containerd gets the manifest of a new image here, and nobody gets a layer.

const (
	maxWatchedLayers       = 4096
	maxWatchedRepositories = 256
	layerDelay             = 2 * time.Second // how long a pull usually needs to ask for its first layer
	// layerLead is how long before a manifest a layer of the same pull may have been served. That
	// happens because containerd may fetch the manifests of other platforms while it fetches the
	// layers of its own.
	layerLead = time.Minute
)

// blobIn is a blob in a repository.
type blobIn struct {
	ref    oci.Ref
	digest digest.Digest
}

// bypassWatch finds the repositories whose layers containerd does not get here. It is bounded and
// safe for concurrent use.
type bypassWatch struct {
	layers *lru.Cache[blobIn, struct{}] // of the manifests that containerd has got

	mu    sync.Mutex // held to change an entry of pulls
	pulls *lru.Cache[oci.Ref, watchedPull]
}

// watchedPull says when a repository last served a manifest to containerd, and one of its layers.
type watchedPull struct{ manifest, layer time.Time }

func newBypassWatch() *bypassWatch {
	return &bypassWatch{layers: lrucache.New[blobIn, struct{}](maxWatchedLayers), pulls: lrucache.New[oci.Ref, watchedPull](maxWatchedRepositories)}
}

// manifestServed is called for each GET of a manifest. containerd sends one only for a new image.
func (b *bypassWatch) manifestServed(r *http.Request, ref oci.Ref, doc names.Document) {
	if !strings.HasPrefix(r.UserAgent(), "containerd/") {
		return
	}
	parts, ok := imagePartsOf(doc)
	if !ok || len(parts.layers) == 0 {
		return
	}
	for _, l := range parts.layers {
		b.layers.Add(blobIn{ref, l.Digest}, struct{}{})
	}
	b.change(ref, func(p *watchedPull) { p.manifest = time.Now() })
}

// blobAllowed is called when a client may have a blob that it has asked for.
func (b *bypassWatch) blobAllowed(blob blobIn) {
	if b.layers.Contains(blob) {
		b.change(blob.ref, func(p *watchedPull) { p.layer = time.Now() })
	}
}

func (b *bypassWatch) change(ref oci.Ref, edit func(*watchedPull)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p, _ := b.pulls.Get(ref)
	edit(&p)
	b.pulls.Add(ref, p)
}

// Bypassed returns the sorted registries whose layers seem to bypass this node: after since,
// containerd has got an image's manifest here, but nobody has got any of its layers. If such a
// pull has just begun, Bypassed waits for its layers, for layerDelay at most.
func (m *Mirror) Bypassed(ctx context.Context, since time.Time) (registries []string) {
	asked := time.Now()
	isSuspect := func(p watchedPull) bool {
		return p.manifest.After(since) && !p.manifest.After(asked) && p.manifest.Sub(p.layer) > layerLead
	}
	for _, ref := range m.bypasses.pulls.Keys() {
		p, _ := m.bypasses.pulls.Peek(ref)
		if wait := time.Until(p.manifest.Add(layerDelay)); isSuspect(p) && wait > 0 {
			if !sleep.For(ctx, wait) {
				break
			}
			p, _ = m.bypasses.pulls.Peek(ref)
		}
		if isSuspect(p) {
			registries = append(registries, ref.Registry)
		}
	}
	slices.Sort(registries)
	return slices.Compact(registries)
}
