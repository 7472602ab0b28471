package preheat

import (
	"context"
	"errors"
	"regexp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/store"
)

// Whoever knows the registry and the digest of a private blob can fetch it from the mesh. This file
// decides which nodes learn those digests from a job.

var errUntrusted = errors.New("the image is private, and the node that runs the job does not trust this seed: " +
	"add the seed to that node's bootstrap or tag-peers")

// chooseNodes returns the nodes that fetch an image. Any member can call itself a seed, so only
// trusted seeds count as seeds for a private image. leftOut has those that the scope would choose
// otherwise. The other scopes are the operator's own choice of hosts.
func (m *Manager) chooseNodes(ctx context.Context, s Scope, private bool, others []Member) (nodes, leftOut []Member, err error) {
	nodes, err = s.choose(m.cfg.Self, others)
	if err != nil || !private || !s.choosesSeeds() {
		return nodes, nil, err
	}
	seeds := slices.DeleteFunc(slices.Clone(others), func(n Member) bool { return !n.Seed })
	trusted := m.cfg.Trusted(ctx, seeds)
	isTrusted := func(n Member) bool { return n.ID == m.cfg.Self.ID || slices.Contains(trusted, n.ID) }
	leftOut = slices.DeleteFunc(nodes, isTrusted)
	nodes, err = s.choose(m.cfg.Self, slices.DeleteFunc(seeds, func(n Member) bool { return !isTrusted(n) }))
	return nodes, leftOut, err
}

// viewFor returns what another node may see of a job. Until an image is resolved, nobody knows
// whether it is private.
func (m *Manager) viewFor(ctx context.Context, id peer.ID, j Job) Job {
	isPublic := j.Digest != "" && !j.Private
	if isPublic || len(m.cfg.Trusted(ctx, []Member{{ID: id}})) > 0 {
		return j
	}
	j.Image = CutDigests(j.Image)
	j.Reason = CutDigests(j.Reason)
	j.Digest, j.Layers, j.LeftOut = "", nil, nil
	for i := range j.Zones {
		j.Zones[i].Layers = nil
	}
	for i := range j.Nodes {
		n := &j.Nodes[i]
		n.Reason = CutDigests(n.Reason)
		n.Note = CutDigests(n.Note)
		n.Layers = nil
	}
	return j
}

var longHex = regexp.MustCompile(`([0-9a-f]{12})[0-9a-f]{12,}`)

// CutDigests shortens the digests in a text. People still recognize them, but nobody can fetch a
// blob with them.
func CutDigests(text string) string {
	return longHex.ReplaceAllString(store.WithDigests(text), "$1…")
}
