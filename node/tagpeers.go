package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/node/tags"
	"github.com/meshd-project/meshd/seed/preheat"
)

func (n *node) tagsConfig() tags.Config {
	c := tags.Config{Trusted: n.tagPeers, Believed: n.believed, Seeds: n.connectedSeeds, Directory: n.dht, Lookup: n.lookupTag}
	if n.cfg.Seed {
		c.Take = func(name tags.Name, a tags.Answer) {
			n.mirror.TakeTag(mirror.Ref{Registry: name.Registry, Repository: name.Repository}, name.Tag, a.Digest, a.At)
		}
	}
	return c
}

// Special values of --tag-peers.
const (
	tagPeersBootstrap = "bootstrap" // the nodes at the addresses in --bootstrap
	tagPeersNone      = "none"
)

// tagPeers returns the nodes that this node trusts with what a tag names.
func (n *node) tagPeers(ctx context.Context) []peer.ID {
	var out []peer.ID
	for _, s := range n.cfg.Mirror.TagPeers {
		switch id, err := peer.Decode(s); {
		case s == tagPeersBootstrap:
			out = append(out, n.bootstrap.Named(ctx)...)
		case err == nil:
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// believed returns those of some nodes that --tag-peers names.
func (n *node) believed(ctx context.Context, nodes []peer.AddrInfo) (out []peer.ID) {
	var others []peer.AddrInfo
	for _, p := range nodes {
		if slices.Contains(n.cfg.Mirror.TagPeers, p.ID.String()) {
			out = append(out, p.ID)
		} else if m, ok := n.topology.Member(p.ID); ok && slices.Contains(n.cfg.Mirror.TagPeers, tagPeersBootstrap) {
			others = append(others, peer.AddrInfo{ID: p.ID, Addrs: slices.Concat(p.Addrs, m.Addrs)})
		}
	}
	return append(out, n.bootstrap.NamedAmong(ctx, others)...)
}

func (n *node) connectedSeeds() (out []peer.AddrInfo) {
	for _, m := range n.topology.Members() {
		if m.Seed && m.Connected {
			out = append(out, peer.AddrInfo{ID: m.ID, Addrs: m.Addrs})
		}
	}
	return out
}

func tagName(ref mirror.Ref, name string) tags.Name {
	return tags.Name{Registry: ref.Registry, Repository: ref.Repository, Tag: name}
}

// Tag implements mirror.Peers.
func (p mirrorPeers) Tag(ctx context.Context, ref mirror.Ref, name string, maxAge time.Duration) (mirror.Tag, error) {
	a, err := p.tags.Ask(ctx, tagName(ref, name), maxAge)
	return mirror.Tag{Ref: ref, Name: name, Digest: a.Digest, At: a.At, From: a.From.String()}, err
}

// LastTag implements mirror.Peers.
func (p mirrorPeers) LastTag(ctx context.Context, ref mirror.Ref, name string, maxAge time.Duration) (mirror.Tag, error) {
	a, err := p.tags.Recall(ctx, tags.Question{Name: tagName(ref, name), MaxAge: maxAge, Kind: tags.Remembered})
	return mirror.Tag{Ref: ref, Name: name, Digest: a.Digest, At: a.At, From: a.From.String()}, err
}

// UsesTag implements mirror.Peers.
func (p mirrorPeers) UsesTag(ref mirror.Ref, name string, d digest.Digest) {
	p.tags.Use(tagName(ref, name), d, tags.Current)
}

// lookupTag answers other nodes' questions about tags.
func (n *node) lookupTag(ctx context.Context, q tags.Question) (tags.Answer, error) {
	ref := mirror.Ref{Registry: q.Registry, Repository: q.Repository}
	tag, err := mirror.Tag{}, tags.ErrUnknown
	switch {
	case q.Registry == hub.Registry:
		tag, err = n.hub.PublicTag(ctx, q.Repository, q.Tag, q.MaxAge)
	case strings.HasPrefix(q.Tag, mirror.VouchPrefix):
		return n.vouch(ctx, ref, strings.TrimPrefix(q.Tag, mirror.VouchPrefix), q)
	case q.Kind == tags.Remembered:
		tag, err = n.mirror.RememberedTag(ref, q.Tag, q.MaxAge)
	case q.Kind == tags.Current:
		listed := n.origin.Listed(ref.Registry) || strings.EqualFold(ref.Registry, n.cfg.Mirror.DefaultRegistry)
		tag, err = n.mirror.PublicTag(ctx, ref, q.Tag, q.MaxAge, listed)
		if errors.Is(err, mirror.ErrUnlisted) {
			err = tags.ErrUnlisted
		}
	}
	return tags.Answer{Digest: tag.Digest, At: tag.At}, err
}

// announceTags keeps the DHT's records of this node's tags up to date until ctx is done.
func (n *node) announceTags(ctx context.Context) error {
	for ok := true; ok; ok = sleep.For(ctx, saveTagsInterval) {
		n.tags.Announce(n.knownTags)
		for _, t := range n.mirror.Tags() { // the exchange is slow to announce manifests that it has not fetched
			if _, ok := n.exchange.Stat(t.Digest); ok {
				n.dht.Provide(t.Digest)
			}
		}
	}
	return nil
}

// knownTags returns the names about which this node answers in an outage.
func (n *node) knownTags() (out []tags.Name) {
	for _, t := range n.mirror.Tags() {
		if t.Name != "" && time.Since(t.At) < n.cfg.Mirror.Stale || strings.HasPrefix(t.Name, mirror.VouchPrefix) {
			out = append(out, tagName(t.Ref, t.Name))
		}
	}
	return out
}

// learnTag is preheat.Config.Fetching.
func (n *node) learnTag(ctx context.Context, i preheat.Image, private bool, authorization string) {
	switch ref := (mirror.Ref{Registry: i.Registry, Repository: i.Name}); {
	case i.Registry == preheat.HubRegistry:
	case !private && i.Tag != "":
		n.mirror.LearnTag(ctx, ref, i.Tag, i.Digest, maxTagAge)
	case n.mirror.Vouches(ref):
		_ = n.see(ctx, ref, cmp.Or(i.Tag, i.Digest.String()), authorization) // else this node cannot vouch for it
	}
}
