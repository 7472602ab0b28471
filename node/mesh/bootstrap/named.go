package bootstrap

import (
	"bytes"
	"context"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

const (
	maxNamed      = 8 // nodes that Named returns
	namedTTL      = time.Minute
	namedRetry    = 5 * time.Second // after nobody answered
	identifyLimit = 3 * time.Second
)

// named is the last result of Named.
type named struct {
	mu    sync.Mutex // held while the nodes are asked for their ids
	at    []target   // where they were looked for
	ids   []peer.ID
	until time.Time
}

// Named returns the peer ids of the nodes that the operator has named by --bootstrap, this node
// included. These are the nodes that answer at the configured addresses now, or else answered
// there last. If there are many addresses, Named uses a few, which are the same on all nodes with
// the same configuration. Nodes found by mDNS and those of an earlier run are not included.
func (b *Bootstrapper) Named(ctx context.Context) []peer.ID {
	n := &b.named
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Now().Before(n.until) {
		return slices.Clone(n.ids)
	}
	ctx, cancel := context.WithTimeout(ctx, identifyLimit)
	defer cancel()
	n.at = b.namedTargets(ctx, n.at)
	ids := b.identifyAll(ctx, n.at)
	n.until = time.Now().Add(namedRetry)
	if len(ids) > 0 {
		n.ids, n.until = ids, time.Now().Add(namedTTL)
	}
	return slices.Clone(n.ids)
}

// namedTargets returns up to maxNamed of the configured addresses. before is its previous result.
// It drops one of those addresses only after a complete look-up, because a full response may lack
// it by chance.
func (b *Bootstrapper) namedTargets(ctx context.Context, before []target) []target {
	ctx, cancel := b.firstName.limit(ctx)
	defer cancel()
	all := b.trustedTargets(ctx, need{minLookupPause, lacksNothing}, anyEndpoint)
	lost := slices.DeleteFunc(slices.Clone(before), func(t target) bool { return hasAddr(all, t.addr) })
	if len(lost) > 0 {
		lacks := func(name *hostName) bool {
			found := name.targets(anyEndpoint)
			return slices.ContainsFunc(lost, func(t target) bool { return !hasAddr(found, t.addr) })
		}
		all = b.trustedTargets(ctx, need{minLookupPause, lacks}, anyEndpoint)
	}
	return firstByHash(maxNamed, all)
}

func hasAddr(targets []target, addr multiaddr.Multiaddr) bool {
	return slices.ContainsFunc(targets, func(t target) bool { return t.addr.Equal(addr) })
}

// identifyAll returns the peer ids of the nodes at some addresses.
func (b *Bootstrapper) identifyAll(ctx context.Context, targets []target) []peer.ID {
	found := make([]peer.ID, len(targets))
	var wg sync.WaitGroup
	for i, t := range targets {
		wg.Go(func() {
			if found[i] = t.id; t.id == "" {
				found[i], _ = b.peerAt(ctx, t.addr)
			}
			if found[i] != "" {
				b.foundAt.Add(found[i], t.addr)
			}
		})
	}
	wg.Wait()
	slices.Sort(found)
	return slices.DeleteFunc(slices.Compact(found), func(id peer.ID) bool { return id == "" })
}

// firstByHash returns the n targets whose addresses have the lowest hashes.
func firstByHash(n int, targets []target) (out []target) {
	type hashed struct {
		target
		sum [sha256.Size]byte
	}
	all := make([]hashed, len(targets))
	for i, t := range targets {
		all[i] = hashed{t, sha256.Sum256([]byte(t.addr.String()))}
	}
	slices.SortFunc(all, func(a, b hashed) int { return bytes.Compare(a.sum[:], b.sum[:]) })
	for _, h := range all[:min(len(all), n)] {
		out = append(out, h.target)
	}
	return out
}

// AddrsOf returns the address at which Named or NamedAmong has lately found a node, if any. In a large
// mesh that node may be no known member.
func (b *Bootstrapper) AddrsOf(id peer.ID) []multiaddr.Multiaddr {
	if addr, ok := b.foundAt.Get(id); ok {
		return []multiaddr.Multiaddr{addr}
	}
	return nil
}
