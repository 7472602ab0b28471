package node

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/node/tags"
)

// Special values of --tag-peers.
const (
	tagPeersBootstrap = "bootstrap" // the nodes at the addresses in --bootstrap
	tagPeersNone      = "none"
)

// tagPeers knows the nodes that this node trusts with what a tag names.
type tagPeers struct {
	names []string // from --tag-peers
	mesh  *mesh
}

// all returns the trusted nodes.
func (t tagPeers) all(ctx context.Context) []peer.ID {
	var out []peer.ID
	for _, s := range t.names {
		switch id, err := peer.Decode(s); {
		case s == tagPeersBootstrap:
			out = append(out, t.mesh.bootstrap.Named(ctx)...)
		case err == nil:
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// among returns those of some nodes that are trusted.
func (t tagPeers) among(ctx context.Context, nodes []peer.AddrInfo) (out []peer.ID) {
	var others []peer.AddrInfo
	for _, p := range nodes {
		if slices.Contains(t.names, p.ID.String()) {
			out = append(out, p.ID)
		} else if m, ok := t.mesh.topology.Member(p.ID); ok && slices.Contains(t.names, tagPeersBootstrap) {
			others = append(others, peer.AddrInfo{ID: p.ID, Addrs: slices.Concat(p.Addrs, m.Addrs)})
		}
	}
	return append(out, t.mesh.bootstrap.NamedAmong(ctx, others)...)
}

func tagName(ref oci.Ref, name string) tags.Name {
	return tags.Name{Registry: ref.Registry, Repository: ref.Repository, Tag: name}
}

// Tag implements mirror.Peers.
func (p mirrorPeers) Tag(ctx context.Context, ref oci.Ref, name string, runtime mirror.Runtime, maxAge time.Duration) (mirror.Tag, error) {
	a, err := p.tags.Ask(ctx, tagName(ref, name).For(runtime), maxAge)
	return mirror.Tag{Ref: ref, Name: name, Digest: a.Digest, At: a.At, From: a.From.String()}, err
}

// LastTag implements mirror.Peers.
func (p mirrorPeers) LastTag(ctx context.Context, ref oci.Ref, name string, runtime mirror.Runtime, maxAge time.Duration) (mirror.Tag, error) {
	a, err := p.tags.Recall(ctx, tags.Question{Name: tagName(ref, name).For(runtime), MaxAge: maxAge, Kind: tags.Remembered})
	return mirror.Tag{Ref: ref, Name: name, Digest: a.Digest, At: a.At, From: a.From.String()}, err
}

// UsesTag implements mirror.Peers.
func (p mirrorPeers) UsesTag(ref oci.Ref, name string, runtime mirror.Runtime, d digest.Digest) {
	p.tags.Use(tagName(ref, name).For(runtime), d, tags.Current)
}

// tagAnswers answers other nodes' questions about tags.
type tagAnswers struct {
	mirror   *mirror.Mirror
	hub      *hub.Hub
	upstream *upstream
	witness  witness
}

// take is tags.Config.Take.
func (t tagAnswers) take(name tags.Name, a tags.Answer) {
	t.mirror.TakeTag(oci.Ref{Registry: name.Registry, Repository: name.Repository}, name.Tag, name.Runtime, a.Digest, a.At)
}

// mirrors is tags.Config.Mirrors. Models pass no mirror, and the operator allows vouched images for all.
func (t tagAnswers) mirrors(name tags.Name) (urls []string) {
	if name.Registry == hub.Registry || strings.HasPrefix(name.Tag, mirror.VouchPrefix) {
		return nil
	}
	for _, m := range t.upstream.client.TagMirrors(name.Registry, name.Runtime) {
		urls = append(urls, m.URL)
	}
	return urls
}

// lookup is tags.Config.Lookup.
func (t tagAnswers) lookup(ctx context.Context, q tags.Question) (tags.Answer, error) {
	ref := oci.Ref{Registry: q.Registry, Repository: q.Repository}
	tag, err := mirror.Tag{}, tags.ErrUnknown
	switch {
	case q.Registry == hub.Registry:
		tag, err = t.hub.PublicTag(ctx, q.Repository, q.Tag, q.MaxAge)
	case strings.HasPrefix(q.Tag, mirror.VouchPrefix):
		return t.witness.vouch(ctx, ref, strings.TrimPrefix(q.Tag, mirror.VouchPrefix), q)
	case q.Kind == tags.Remembered:
		tag, err = t.mirror.RememberedTag(ref, q.Tag, q.Runtime, q.MaxAge)
	case q.Kind == tags.Current:
		tag, err = t.mirror.PublicTag(ctx, ref, q.Tag, q.Runtime, q.MaxAge, t.upstream.listed(ref.Registry))
		if errors.Is(err, mirror.ErrUnlisted) {
			err = tags.ErrUnlisted
		}
	}
	return tags.Answer{Digest: tag.Digest, At: tag.At}, err
}
