package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/node/tags"
	"github.com/meshd-project/meshd/seed/origin"
)

// maxManifestNames is how many digests a node remembers as those of manifests. It needs them only
// while it fetches the manifests.
const maxManifestNames = 4096

// manifestNames has the digests of manifests that this node fetches through the exchange.
// Registries have manifests and blobs at different paths, and the exchange does not tell them
// apart.
type manifestNames struct {
	*lru.Cache[digest.Digest, struct{}]
}

func newManifestNames() manifestNames {
	return manifestNames{lrucache.New[digest.Digest, struct{}](maxManifestNames)}
}

// mirrorPeers gets manifests through the exchange, as if they were blobs, and asks other nodes about
// tags. It implements mirror.Peers.
type mirrorPeers struct {
	exchange  *exchange.Exchange
	names     manifestNames
	tags      *tags.Tags
	search    *meshSearch
	connected func() int
}

func (p mirrorPeers) AnyConnected(ctx context.Context) bool {
	return p.search.wait(ctx) == nil && p.connected() > 0
}

// Manifest implements mirror.Peers. Only nodes whose own clients want the manifest read it from the
// registry: seeds do not know which digests are those of manifests.
func (p mirrorPeers) Manifest(ctx context.Context, w mirror.BlobWant) ([]byte, error) {
	want := exchange.Want{
		Digest: w.Digest, Size: w.Size, Authorization: w.Authorization, NoSeeds: true, Small: true, Class: swarm.Foreground,
	}
	if w.Registry != "" {
		want.Origin = wire.OriginOf(w.Ref)
		want.Granted, want.FromPeers = !w.FromPeers, w.FromPeers
	}
	p.names.Add(w.Digest, struct{}{})
	// The store can take note of the manifest's media type only when it has the whole manifest.
	if err := p.exchange.Fetch(ctx, want, nil); err != nil && !errors.Is(err, store.ErrNoSpace) {
		return nil, err
	}
	h, err := p.exchange.Open(ctx, want)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	if h.Size() > hub.MaxManifest {
		return nil, fmt.Errorf("manifest %s has %d bytes: %w", w.Digest, h.Size(), exchange.ErrTooLarge)
	}
	r, err := h.Reader(0, -1)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	defer context.AfterFunc(ctx, func() { _ = r.Close() })()
	return io.ReadAll(r)
}

var _ mirror.Peers = mirrorPeers{}

// fetchManifest reads a manifest from its registry for the exchange.
func fetchManifest(ctx context.Context, c *origin.Client, ref oci.Ref, d digest.Digest, authorization string) ([]byte, error) {
	resp, err := c.Do(ctx, origin.Request{
		Ref: ref, Path: "manifests/" + d.String(), Header: http.Header{"Accept": {oci.AcceptAll}}, Authorization: authorization,
		Final429: true,
	})
	if errors.Is(err, oci.ErrThrottled) {
		// The exchange would try again, while the mirror may have a login that is not limited.
		return nil, fmt.Errorf("%w: %v", origin.ErrRefused, err)
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxManifest+1))
	if err != nil {
		return nil, fmt.Errorf("read manifest %s of %s: %w", d, ref, err)
	}
	if len(data) > maxManifest || d.Algorithm().FromBytes(data) != d {
		return nil, fmt.Errorf("manifest %s of %s: %w", d, ref, origin.ErrInvalid)
	}
	return data, nil
}
