package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/backend"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/seed/harbor"
	"github.com/meshd-project/meshd/seed/keep"
	"github.com/meshd-project/meshd/seed/notify"
	"github.com/meshd-project/meshd/seed/preheat"
	"github.com/meshd-project/meshd/seed/unpack"
)

// preheatService runs preheat jobs, and starts them for images that are pushed or kept.
type preheatService struct {
	jobs     *preheat.Manager
	keeper   *keep.Keeper
	notifier *notify.Notifier
	runtime  *unpack.Runtime // nil without --runtime-socket
	server   *http.Server    // nil without --preheat-addr
}

// openPreheatService makes the service. The keeper starts jobs, and jobs ask the keeper for their
// turn. Both happen only in their Run methods, and so never before s has all its fields.
func openPreheatService(cfg *config.Config, mirrorAddr net.Addr, up *upstream, d *disk, m *mesh, census *fleet.Census, search *meshSearch, f *front, b *blobs) (_ *preheatService, err error) {
	c, s := cfg.Preheat, new(preheatService)
	var runtime preheat.Runtime
	if c.RuntimeSocket != "" {
		s.runtime = openRuntime(cfg, mirrorAddr, d.store)
		runtime = s.runtime
	}
	self := preheat.Member{ID: m.host.ID(), Name: firstIP(m.host.Addrs()), Zone: m.zone.Name, Seed: cfg.Seed}
	resolver := f.mirror.Names()
	s.jobs, err = preheat.New(preheat.Config{
		Dir:     inDataDir(cfg, config.PreheatDir),
		Self:    self,
		Members: m.preheatMembers,
		Trusted: m.trustedMembers,
		Settled: search.done,
		Runtime: runtime,
		Fetched: resolver.Fetched,
		Turn:    func(ctx context.Context, image string) func() { return s.keeper.Turn(ctx, image) },
		Confirm: func(ctx context.Context, owner peer.ID, image string, wish int64) error {
			// The operator's command ends the pause of this node's login, on each node that has to
			// keep the image.
			kept, err := preheat.ParseImage(image, cfg.Mirror.DefaultRegistry)
			if err != nil {
				return err
			}
			up.client.RetryForPeer(kept.Registry)
			return s.keeper.Confirm(ctx, owner, image, wish)
		},
		Census: func(ctx context.Context) ([]preheat.Member, []string) {
			members, incomplete := census.Take(ctx)
			return m.nearestFirst(members), incomplete
		},
	}, m.host, backend.PreheatOrigin{Resolver: resolver, Client: up.client}, b.content.PreheatBlobs(resolver, f.hub))
	if err != nil {
		return nil, err
	}
	registry := func(host string) (string, bool) { return registryAt(cfg, host) }
	s.notifier = notify.New(notify.Config{Rules: c.Rules, Platforms: c.Platforms, Registry: registry, Configured: up.listed}, s.jobs)
	s.keeper, err = keep.New(keep.Config{
		File: inDataDir(cfg, config.KeptFile), Self: self, Members: m.preheatMembers, Trusts: m.trusted().has, Settled: search.done,
		Own: c.Images, DefaultRegistry: cfg.Mirror.DefaultRegistry, Unpack: c.RuntimeSocket != "",
	}, m.host, s.jobs)
	if err != nil {
		return nil, fmt.Errorf("--preheat-image: %w", err)
	}
	if s.server, err = newPreheatServer(cfg, registry, s.jobs, s.notifier); err != nil {
		return nil, err
	}
	return s, nil
}

// newPreheatServer returns the server for Harbor and webhooks, or nil without --preheat-addr.
func newPreheatServer(cfg *config.Config, registry func(host string) (string, bool), jobs *preheat.Manager, n *notify.Notifier) (*http.Server, error) {
	c := cfg.Preheat
	if c.Addr == "" {
		return nil, nil
	}
	auth, err := loadPreheatAuth(c.Auth)
	if err != nil {
		return nil, fmt.Errorf("--preheat-auth: %w", err)
	}
	server := admin.NewServer(harbor.New(harbor.Config{
		Auth: auth, Platforms: c.Platforms, DefaultRegistry: cfg.Mirror.DefaultRegistry, Registry: registry,
	}, jobs, n))
	sockets.NewConnLimit(maxAdminConns).Apply(server)
	if server.TLSConfig, err = loadTLS("preheat", c.Cert, c.Key); err != nil {
		return nil, err
	}
	return server, nil
}

// loadPreheatAuth reads the credentials that the preheat address accepts. Without a file the
// address accepts everybody, which config.Validate allows on loopback only.
func loadPreheatAuth(path string) (harbor.Auth, error) {
	if path == "" {
		return harbor.ParseAuth([]byte("none"))
	}
	data, err := fileperm.ReadSecret(path)
	if err != nil {
		return harbor.Auth{}, err
	}
	auth, err := harbor.ParseAuth(data)
	if err != nil {
		return harbor.Auth{}, fmt.Errorf("%s: %w", path, err)
	}
	return auth, nil
}

// openRuntime returns the container runtime of this host, which need not run yet.
func openRuntime(cfg *config.Config, mirrorAddr net.Addr, s *store.Store) *unpack.Runtime {
	socket := cfg.Preheat.RuntimeSocket
	if err := unpack.CheckRights(socket); err != nil {
		log.Warnw("cannot unpack images", "err", err)
	}
	mirror := mirrorAddr.String()
	if a, err := netip.ParseAddrPort(mirror); err == nil && a.Addr().IsUnspecified() {
		mirror = fmt.Sprint("127.0.0.1:", a.Port())
	}
	return unpack.New(unpack.Config{
		Socket: socket, File: inDataDir(cfg, config.UnpackedFile), Mirror: mirror, CacheDir: inDataDir(cfg, config.BlobDir), Yield: s.Yield,
		MinFree: func(total int64) int64 { return storeConfig(cfg.Store, "", total).Reserved(total) },
	})
}

// preheatMembers returns the other known nodes.
func (m *mesh) preheatMembers() []preheat.Member { return m.nearestFirst(m.topology.Members()) }

// trustedMembers implements preheat.Config.Trusted.
func (m *mesh) trustedMembers(ctx context.Context, members []preheat.Member) []peer.ID {
	var nodes []peer.AddrInfo
	for _, v := range members {
		nodes = append(nodes, peer.AddrInfo{ID: v.ID, Addrs: v.Addrs})
	}
	return m.trusted().among(ctx, nodes)
}

// nearestFirst orders members: first those in this node's zone, then those with a known
// distance, then all others. Each group is sorted by distance.
func (m *mesh) nearestFirst(members []topology.Member) []preheat.Member {
	rank := func(v topology.Member) (group int, distance time.Duration) {
		switch d := v.Distance(); {
		case v.Zone == m.zone.Name:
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
	for _, v := range members {
		name, _, err := net.SplitHostPort(v.DataAddr)
		if err != nil {
			name = firstIP(v.Addrs)
		}
		out = append(out, preheat.Member{ID: v.ID, Name: name, Zone: v.Zone, Seed: v.Seed, Addrs: v.Addrs})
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
