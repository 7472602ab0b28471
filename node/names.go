package node

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/tags"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/backend"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/seed/keep"
)

// nameService connects the resolver with the disk and with other nodes.
type nameService struct {
	resolver *names.Resolver
	tags     *tags.Tags
	file     *tags.File
	path     string // of file
	content  *backend.Mesh
	finder   fleet.Finder
}

func openNameService(cfg *config.Config, last *savedTags, f *front, up *upstream, m *mesh, b *blobs) *nameService {
	s := &nameService{resolver: f.mirror.Names(), path: inDataDir(cfg, config.TagsFile), content: b.content}
	trusted := tagPeers{cfg.Mirror.TagPeers, m}
	s.tags = tags.New(tags.Config{
		Resolver: s.resolver, Trusted: trusted.usable, Believed: trusted.among, Seeds: m.seeds.all, Directory: m.dht, Mirrors: up.client.TagMirrors,
		Members: m.gossip.Count,
	}, tags.Libp2p{Host: m.host, Addrs: trusted.addrs})
	s.finder = m.finder()
	s.file = last.file
	f.mirror.Restore(last.saved)
	return s
}

// A search for blobs asks all members if the mesh has at most maxAskedAll. In a larger mesh it
// asks maxAskedSeeds seeds, and the providers in the DHT.
const (
	maxAskedAll   = 32
	maxAskedSeeds = 8
)

func (m *mesh) finder() fleet.Finder {
	return fleet.Finder{Host: m.host, Likely: m.likelyHolders, Providers: m.dht.Find}
}

// publicCopyTimeout is how long a client waits to hear whether a peer has a public copy.
const publicCopyTimeout = 5 * time.Second

// hasPublicCopy implements exchange.Config.PublicAtPeers.
func (m *mesh) hasPublicCopy(ctx context.Context, name digest.Digest) bool {
	ctx, cancel := context.WithTimeout(ctx, publicCopyTimeout)
	defer cancel()
	return m.finder().Count(ctx, []fetch.Copy{{Name: name}}) > 0
}

// likelyHolders implements fleet.Finder.Likely. It returns all members of a small mesh, or else
// the nearest seeds.
func (m *mesh) likelyHolders() (holders []peer.AddrInfo, all bool) {
	members := m.seeds.with(fleet.Protocol)
	members = members[:min(len(members), maxAskedSeeds)]
	all = m.gossip.Count() <= maxAskedAll
	if all {
		members = m.topology.Members()
	}
	for _, v := range members {
		holders = append(holders, peer.AddrInfo{ID: v.ID, Addrs: v.Addrs})
	}
	return holders, all
}

// join gives the resolver the parts of the complete node.
func (s *nameService) join(keeper *keep.Keeper) {
	s.resolver.Join(names.Mesh{
		Disk: s.content, Content: s.content, Witnesses: s.tags, Pins: backend.Pins{Store: s.content.Store, Keeper: keeper},
		Inventory: backend.Inventory{Mesh: s.content, AtPeers: s.finder.Count},
	})
	s.resolver.PinsChanged()
}

// keepFile keeps the tags file up to date until ctx is done.
func (s *nameService) keepFile(ctx context.Context) error {
	return saveJournal(ctx, s.path, saveTagsInterval, s.file, s.resolver.Changed())
}

// announceManifests tells the DHT of the manifests that tags name, until ctx is done. The exchange is
// slow to announce those that it has not fetched.
func (s *nameService) announceManifests(ctx context.Context) error {
	for ok := true; ok; ok = sleep.For(ctx, saveTagsInterval) {
		for _, rec := range s.resolver.Witnessed() {
			if _, ok := s.content.Stat(rec.Name.Ref, rec.Digest); ok {
				s.content.Provide(backend.Name(rec.Name.Ref, rec.Digest))
			}
		}
	}
	return nil
}
