package node

import (
	"context"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/node/content"
	"github.com/meshd-project/meshd/node/tags"
	"github.com/meshd-project/meshd/seed/keep"
)

// nameService connects the resolver with the disk and with other nodes.
type nameService struct {
	resolver *names.Resolver
	tags     *tags.Tags
	file     *tags.File
	path     string // of file
	content  *content.Mesh
}

func openNameService(cfg *Config, f *front, up *upstream, m *mesh, b *blobs) *nameService {
	s := &nameService{resolver: f.mirror.Names(), path: inDataDir(cfg, TagsFile), content: b.content}
	trusted := tagPeers{cfg.Mirror.TagPeers, m}
	s.tags = tags.New(tags.Config{
		Resolver: s.resolver, Trusted: trusted.all, Believed: trusted.among, Seeds: m.seeds.all, Directory: m.dht, Mirrors: up.client.TagMirrors,
		Members: m.gossip.Count,
	}, tags.Libp2p{Host: m.host, Addrs: trusted.addrs})
	s.file = openTagsFile(s.path, f.mirror)
	return s
}

// join gives the resolver the parts of the complete node.
func (s *nameService) join(keeper *keep.Keeper) {
	s.resolver.Join(names.Mesh{Disk: s.content, Content: s.content, Witnesses: s.tags, Pins: content.Pins{Store: s.content.Store, Keeper: keeper}})
	s.resolver.PinsChanged()
}

// keepFile keeps the tags file up to date until ctx is done.
func (s *nameService) keepFile(ctx context.Context) error {
	return saveLines(ctx, s.path, saveTagsInterval, s.file, s.resolver.Changed())
}

// announceManifests tells the DHT of the manifests that tags name, until ctx is done. The exchange is
// slow to announce those that it has not fetched.
func (s *nameService) announceManifests(ctx context.Context) error {
	for ok := true; ok; ok = sleep.For(ctx, saveTagsInterval) {
		for _, rec := range s.resolver.Witnessed() {
			if _, ok := s.content.Stat(rec.Digest); ok {
				s.content.Provide(rec.Digest)
			}
		}
	}
	return nil
}
