package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/tags"
	"github.com/meshd-project/meshd/node/topology"
	"github.com/meshd-project/meshd/seed/keep"
	"github.com/meshd-project/meshd/seed/notify"
	"github.com/meshd-project/meshd/seed/origin"
	"github.com/meshd-project/meshd/seed/preheat"
	"github.com/meshd-project/meshd/seed/unpack"
)

// openPreheat makes the parts that run preheat jobs and start them for pushed images.
func (n *node) openPreheat() (err error) {
	c := n.cfg.Preheat
	var runtime preheat.Runtime
	if c.RuntimeSocket != "" {
		n.runtime = n.openRuntime()
		runtime = n.runtime
	}
	self := preheat.Member{ID: n.host.ID(), Name: firstIP(n.host.Addrs()), Zone: n.zone.Name, Seed: n.cfg.Seed}
	n.preheat, err = preheat.New(preheat.Config{
		Dir:      n.path(PreheatDir),
		Self:     self,
		Members:  n.preheatMembers,
		Settled:  n.meshSearched,
		Runtime:  runtime,
		Fetching: n.learnTag,
		Turn:     func(ctx context.Context, image string) func() { return n.keeper.Turn(ctx, image) },
	}, n.host,
		modelOrigin{preheatOrigin{n.origin, n.cfg.Mirror.DefaultRegistry, n.mirror, n.tags, n.cfg.Mirror.TagShare > 0}, n.hub, n.hubAuthorization, manifests{n.store}},
		modelBlobs{preheatBlobs{n.exchange, n.store, manifests{n.store}, n.mirror}, n.hub, n.files})
	if err != nil {
		return err
	}
	n.notifier = notify.New(notify.Config{Rules: c.Rules, Platforms: c.Platforms, Registry: n.registryAt}, n.preheat)
	n.keeper, err = keep.New(keep.Config{
		File: n.path(config.KeptFile), Self: self, Members: n.preheatMembers, Settled: n.meshSearched,
		Own: c.Images, DefaultRegistry: n.cfg.Mirror.DefaultRegistry, Unpack: c.RuntimeSocket != "",
	}, n.host, n.preheat)
	if err != nil {
		return fmt.Errorf("--preheat-image: %w", err)
	}
	return nil
}

// openRuntime returns the container runtime of this host, which need not run yet.
func (n *node) openRuntime() *unpack.Runtime {
	socket := n.cfg.Preheat.RuntimeSocket
	if err := unpack.CheckRights(socket); err != nil {
		log.Warnw("cannot unpack images", "err", err)
	}
	mirror := n.mirrorListener.Addr().String()
	if a, err := netip.ParseAddrPort(mirror); err == nil && a.Addr().IsUnspecified() {
		mirror = fmt.Sprint("127.0.0.1:", a.Port())
	}
	return unpack.New(unpack.Config{
		Socket: socket, File: n.path(config.UnpackedFile), Mirror: mirror, CacheDir: n.path(BlobDir), Yield: n.store.Yield,
		MinFree: func(total int64) int64 {
			if share := n.cfg.Store.MinFreeShare; share > 0 {
				return int64(share * float64(total))
			}
			return store.Config{MinFree: int64(n.cfg.Store.MinFree)}.Reserved(total)
		},
	})
}

// preheatMembers returns the other nodes: first those in this node's zone, then those with a known
// distance, then all others. Each group is sorted by distance.
func (n *node) preheatMembers() []preheat.Member {
	members := n.topology.Members()
	rank := func(m topology.Member) (group int, distance time.Duration) {
		switch d := m.Distance(); {
		case m.Zone == n.zone.Name:
			return 0, d
		case d > 0:
			return 1, d
		}
		return 2, 0
	}
	slices.SortStableFunc(members, func(a, b topology.Member) int {
		groupA, distanceA := rank(a)
		groupB, distanceB := rank(b)
		return cmp.Or(cmp.Compare(groupA, groupB), cmp.Compare(distanceA, distanceB), cmp.Compare(a.ID, b.ID))
	})
	var out []preheat.Member
	for _, m := range members {
		name, _, err := net.SplitHostPort(m.DataAddr)
		if err != nil {
			name = firstIP(m.Addrs)
		}
		out = append(out, preheat.Member{ID: m.ID, Name: name, Zone: m.Zone, Seed: m.Seed, Addrs: m.Addrs})
	}
	return out
}

// firstIP returns the first IP address that is not loopback. If all are loopback, it returns the
// first, and if there is none, "".
func firstIP(addrs []multiaddr.Multiaddr) string {
	first := ""
	for _, a := range addrs {
		ip, err := manet.ToIP(a)
		if err == nil && !ip.IsLoopback() {
			return ip.String()
		}
		if err == nil && first == "" {
			first = ip.String()
		}
	}
	return first
}

// preheatOrigin reads manifests from registries, with the operator's credentials. It implements
// preheat.Origin.
type preheatOrigin struct {
	*origin.Client
	defaultRegistry string
	mirror          *mirror.Mirror
	tags            *tags.Tags
	sharesTags      bool // the mirror answers clients with what trusted nodes say
}

func (o preheatOrigin) Listed(registry string) bool {
	return o.Client.Listed(registry) || strings.EqualFold(registry, o.defaultRegistry)
}

func (o preheatOrigin) Has(ctx context.Context, r preheat.Repository, d digest.Digest, authorization string) bool {
	_, err := o.HeadBlob(ctx, origin.BlobRequest{
		Ref: origin.Ref{Registry: r.Registry, Repository: r.Name}, Digest: d, Length: -1, Authorization: authorization,
	})
	return !errors.Is(err, origin.ErrNotFound)
}

func (o preheatOrigin) Public(ctx context.Context, r preheat.Repository, d digest.Digest) bool {
	return o.mirror.Public(ctx, mirror.Ref{Registry: r.Registry, Repository: r.Name}, d)
}

// maxTagAge is how old a trusted node's answer may be when this node checks whether a tag has moved.
const maxTagAge = 2 * time.Minute

// Digest asks a trusted node, so that a registry gets few questions about a public tag, or else the
// registry.
func (o preheatOrigin) Digest(ctx context.Context, r preheat.Repository, tag, authorization string) (digest.Digest, error) {
	if d, err := o.mirror.SharedDigest(ctx, mirror.Ref{Registry: r.Registry, Repository: r.Name}, tag, maxTagAge); err == nil {
		return d, nil
	}
	d, err := o.mirror.Digest(ctx, mirror.Ref{Registry: r.Registry, Repository: r.Name}, tag, authorization)
	return d, preheatError(err)
}

// DigestNow asks the registry. If the mirror takes the answers of trusted nodes, it first has one
// of them ask, so that the runtime does not get an older one.
func (o preheatOrigin) DigestNow(ctx context.Context, r preheat.Repository, tag, authorization string) (digest.Digest, error) {
	if o.sharesTags {
		_, _ = o.tags.Ask(ctx, tags.Name{Registry: r.Registry, Repository: r.Name, Tag: tag}, 0)
	}
	d, err := o.mirror.DigestNow(ctx, mirror.Ref{Registry: r.Registry, Repository: r.Name}, tag, authorization)
	return d, preheatError(err)
}

// Manifest reads a manifest as clients do, but always asks the registry what a tag names.
func (o preheatOrigin) Manifest(ctx context.Context, r preheat.Repository, reference, authorization string) (preheat.Document, error) {
	ref := mirror.Ref{Registry: r.Registry, Repository: r.Name}
	if d, err := digest.Parse(reference); err == nil {
		mediaType, data, err := o.mirror.Manifest(ctx, ref, d, authorization)
		return preheat.Document{Digest: d, MediaType: mediaType, Data: data}, preheatError(err)
	}
	d, mediaType, data, err := o.mirror.ManifestNow(ctx, ref, reference, authorization)
	return preheat.Document{Digest: d, MediaType: mediaType, Data: data}, preheatError(err)
}

// preheatError wraps an error of the registry client, the mirror or the exchange in the error of
// package preheat that means the same. It returns nil for nil.
func preheatError(err error) error {
	var refused *exchange.RefusedError
	if errors.As(err, &refused) {
		switch refused.Kind {
		case swarm.OriginNotFound:
			return fmt.Errorf("%w: %w", preheat.ErrUnknown, err)
		case swarm.OriginUnauthorized:
			return fmt.Errorf("%w: %w", preheat.ErrDenied, err)
		}
	}
	for _, row := range []struct{ from, to error }{
		{origin.ErrUnauthorized, preheat.ErrDenied},
		{origin.ErrDenied, preheat.ErrDenied},
		{origin.ErrNotFound, preheat.ErrUnknown},
		{origin.ErrReference, preheat.ErrInvalid},
		{origin.ErrInvalid, preheat.ErrCorrupt},
		{mirror.ErrCorrupt, preheat.ErrCorrupt},
		{exchange.ErrCorruptOrigin, preheat.ErrCorrupt},
		{store.ErrNoSpace, preheat.ErrNoRoom},
		{store.ErrUnsupported, preheat.ErrInvalid},
		{exchange.ErrTooLarge, preheat.ErrInvalid},
		{exchange.ErrInvalidDigest, preheat.ErrInvalid},
	} {
		if errors.Is(err, row.from) {
			return fmt.Errorf("%w: %w", row.to, err)
		}
	}
	return err
}

// preheatBlobs fetches blobs through the exchange, in the background, and keeps manifests. It
// implements preheat.Blobs.
type preheatBlobs struct {
	exchange  *exchange.Exchange
	store     *store.Store
	manifests manifests
	mirror    *mirror.Mirror
}

func (b preheatBlobs) Fetch(ctx context.Context, w preheat.Want, progress func(int64)) error {
	err := b.exchange.Fetch(ctx, exchange.Want{
		Digest: w.Digest, Size: w.Size, Class: swarm.Background,
		Origin:        swarm.OriginRef{Registry: w.Repository.Registry, Repository: w.Repository.Name},
		Authorization: w.Authorization, FromPeers: w.Private && w.Authorization == "",
	}, progress)
	return preheatError(err)
}

func (b preheatBlobs) Has(w preheat.Want) bool {
	name := w.Digest
	if w.Private {
		var err error
		if name, err = store.Scoped(w.Repository.Registry, w.Digest); err != nil {
			return false
		}
	}
	_, ok := b.exchange.Stat(name)
	return ok
}

// Open takes a public copy of a private blob too, as the exchange does.
func (b preheatBlobs) Open(w preheat.Want) (preheat.Blob, error) {
	if name, err := store.Scoped(w.Repository.Registry, w.Digest); w.Private && err == nil {
		if blob, err := b.store.Get(name); err == nil {
			return blob, nil
		}
	}
	blob, err := b.store.Get(w.Digest)
	if err != nil {
		return nil, err
	}
	return blob, nil
}

func (b preheatBlobs) Keep(r preheat.Repository, d preheat.Document) error {
	if _, scoped := store.Content(d.Digest); scoped || store.IsFile(d.Digest) {
		return preheat.ErrInvalid
	}
	if err := b.manifests.Put(d.Digest, d.MediaType, d.Data); err != nil {
		return err
	}
	b.mirror.Name(mirror.Ref{Registry: r.Registry, Repository: r.Name}, d.Digest) // for the catalog of the cache
	return nil
}
