package node

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/dht"
	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/node/tags"
	"github.com/meshd-project/meshd/seed/keep"
	"github.com/meshd-project/meshd/seed/preheat"
)

// imageService serves images to clients, and tells other nodes what their tags name.
type imageService struct {
	mirror  *mirror.Mirror
	tags    *tags.Tags
	witness witness

	exchange *exchange.Exchange
	dht      *dht.DHT
	store    *store.Store
	stale    time.Duration // for how long a tag is served in an outage
}

// openImageService makes the mirror of the complete node. It also gives models its way to ask peers.
func openImageService(cfg *Config, settings mirror.Config, up *upstream, d *disk, m *mesh, search *meshSearch, models *hub.Hub, b *blobs,
	traces *tracing.Tracer, saved []mirror.Tag, keeper *late[*keep.Keeper], c *closers,
) *imageService {
	fromMesh := mirrorBlobs{b.exchange, up.blobs, search, cfg.Mirror.RangeRest, !cfg.Mirror.RangeRest && d.bucket == nil}
	// With range-rest all pieces follow anyway, and a bucket may have them.
	blobs := rangeBlobs{fromMesh}
	registries := mirror.Registries{Client: up.client, Blobs: up.blobs}
	if traces != nil {
		registries.Trace = registryTracer{traces}.ask
	}
	images := mirror.New(settings, blobs, offeredManifests{manifests{d.store}, b.copies}, registries)
	images.UsePrefetcher(fromMesh)
	c.add(images.Close)
	images.Restore(slices.DeleteFunc(slices.Clone(saved), isHubTag))

	w := witness{mirror: images, upstream: up, store: d.store, keeper: keeper, stale: cfg.Mirror.Stale}
	trusted, answers := tagPeers{cfg.Mirror.TagPeers, m}, tagAnswers{images, models, up, w}
	tc := tags.Config{Trusted: trusted.all, Believed: trusted.among, Seeds: m.connectedSeeds, Directory: m.dht, Lookup: answers.lookup, Mirrors: answers.mirrors}
	if cfg.Seed {
		tc.Take = answers.take
	}
	t := tags.New(tc, m.host)
	c.add(t.Close)

	peers := mirrorPeers{b.exchange, b.manifestNames, t, search, m.topology.Connected}
	images.UsePeers(peers)
	images.UseVouchers(vouchers{search: search, tags: t, store: d.store, dht: m.dht, stale: cfg.Mirror.Stale})
	models.UsePeers(peers)
	return &imageService{mirror: images, tags: t, witness: w, exchange: b.exchange, dht: m.dht, store: d.store, stale: cfg.Mirror.Stale}
}

// announceTags keeps the DHT's records of this node's tags up to date until ctx is done.
func (s *imageService) announceTags(ctx context.Context) error {
	for ok := true; ok; ok = sleep.For(ctx, saveTagsInterval) {
		s.tags.Announce(s.knownTags)
		for _, t := range s.mirror.Tags() { // the exchange is slow to announce manifests that it has not fetched
			if _, ok := s.exchange.Stat(t.Digest); ok {
				s.dht.Provide(t.Digest)
			}
		}
	}
	return nil
}

// renewPinnedTags asks registries about the public tags of pinned images, until ctx is done.
// Otherwise the tag of an image that nobody pulls would have expired when an outage comes.
func (s *imageService) renewPinnedTags(ctx context.Context) error {
	interval := max(s.stale/7, time.Minute) // a day by default
	for ok := s.stale > 0; ok; ok = sleep.For(ctx, interval) {
		for _, p := range s.store.Pins() {
			i, err := preheat.ParseImage(p.Name, "")
			if err != nil || i.Model || i.Tag == "" {
				continue
			}
			ref := i.Ref
			if err := s.mirror.RenewTag(ctx, ref, i.Tag, p.Blobs, interval/2); err != nil {
				log.Debugw("cannot renew the tag of a pinned image", "image", p.Name, "err", err)
			}
		}
	}
	return nil
}

// knownTags returns the names about which this node answers in an outage.
func (s *imageService) knownTags() (out []tags.Name) {
	for _, t := range s.mirror.Tags() {
		if t.Name != "" && time.Since(t.At) < s.stale || strings.HasPrefix(t.Name, mirror.VouchPrefix) {
			out = append(out, tagName(t.Ref, t.Name))
		}
	}
	return out
}

// learnTag is preheat.Config.Fetching.
func (s *imageService) learnTag(ctx context.Context, i preheat.Image, private bool, authorization string) {
	switch ref := i.Ref; {
	case i.Model:
	case !private && i.Tag != "":
		s.mirror.LearnTag(ctx, ref, i.Tag, i.Digest, maxTagAge)
	case s.mirror.Vouches(ref):
		_ = s.witness.see(ctx, ref, cmp.Or(i.Tag, i.Digest.String()), authorization) // else this node cannot vouch for it
	}
}
