package exchange

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/opencontainers/go-digest"
)

// These limits say how long a search for holders of a blob may take, and how much it may do.
const (
	findTimeout       = 10 * time.Second
	introduceTimeout  = 3 * time.Second
	holderDialTimeout = time.Second
	maxStrangers      = 32 // peers of unknown zone that one search asks for their zone
	maxSearches       = 16 // searches of the DHT at a time
)

// A search asks gossip first: twice if need be, with a short wait in between. It asks the DHT only
// if gossip still names fewer than enoughNear holders in this zone. Few holders are enough, even
// if a whole zone wants a blob in the same second: they know the rest of the swarm.
const (
	enoughNear     = 3                      // holders in this node's zone
	gossipWaitEach = time.Millisecond       // of waiting, for each node of the mesh
	gossipWaitMost = 200 * time.Millisecond // of waiting at most: half of swarm.Config.Discover
)

// If seeds fetch the blob meanwhile, the search waits for gossipWaitMost in a mesh of any size. When a
// whole zone pulls an image, gossip then names enough holders, and hardly anybody asks the DHT.

// findProviders asks gossip and then the DHT for holders of a blob, and tells the core of them as
// they become known. life is the context of Run: control streams that a search opens last longer
// than the search.
func (x *Exchange) findProviders(life context.Context, a swarm.FindProviders) {
	d := a.Digest
	defer x.post(swarm.ProvidersFound{Digest: d, Done: true})
	defer x.pulls.traceOf(d).Begin(tracing.FindMembers).End(0, false)
	if x.askGossip(life, d) || x.providers == nil {
		return
	}
	if x.gossip != nil && !a.Urgent {
		pause := x.gossipWait()
		if a.Patient {
			pause = gossipWaitMost
		}
		if !sleep.For(life, pause) || x.askGossip(life, d) {
			return
		}
	}
	if info, _ := x.store.Stat(d); info.Complete {
		return // it has come meanwhile
	}
	if x.searches.Acquire(life, 1) != nil {
		return
	}
	defer x.searches.Release(1)
	ctx, cancel := context.WithTimeout(life, findTimeout)
	defer cancel()
	strangers := 0
	err := x.providers.Find(ctx, d, func(found []peer.AddrInfo) {
		found = found[:min(len(found), maxStrangers-strangers)]
		strangers += len(found)
		x.tellProviders(life, d, found)
	})
	if err != nil && ctx.Err() == nil {
		log.Debugw("search for providers failed", "blob", d, "err", err)
	}
}

// askGossip tells the core of the holders that gossip names, and reports whether enough of them
// are in this node's zone.
func (x *Exchange) askGossip(life context.Context, d digest.Digest) (enough bool) {
	if x.gossip == nil {
		return false
	}
	var holders []peer.AddrInfo
	var near []peer.ID
	for _, id := range x.gossip.Holders(d) {
		holders = append(holders, peer.AddrInfo{ID: id})
		if x.peers.SameZone(id) {
			near = append(near, id)
		}
	}
	x.tellProviders(life, d, holders)
	return len(near) >= enoughNear && x.reachesAny(life, near)
}

// reachesAny reports whether one of the holders is connected, or accepts a connection. In a large
// mesh gossip goes on naming holders that have died: this node had no connection to them, so it saw
// none break.
func (x *Exchange) reachesAny(life context.Context, holders []peer.ID) bool {
	if slices.ContainsFunc(holders, func(id peer.ID) bool { return x.host.Network().Connectedness(id) == network.Connected }) {
		return true
	}
	ctx, cancel := context.WithTimeout(life, holderDialTimeout)
	defer cancel()
	var dials sync.WaitGroup
	for _, id := range holders[:enoughNear] {
		dials.Go(func() {
			if x.host.Connect(ctx, peer.AddrInfo{ID: id}) == nil {
				cancel()
			}
		})
	}
	dials.Wait()
	return errors.Is(ctx.Err(), context.Canceled)
}

// gossipWait returns how long a search waits for announcements that are under way. The wait is very
// short in a small mesh.
func (x *Exchange) gossipWait() time.Duration {
	wait := min(time.Duration(x.peers.Count())*gossipWaitEach, gossipWaitMost)
	return wait/2 + rand.N(wait/2+1)
}

// tellProviders tells the core of each holder of a blob as soon as that holder's zone is known. It
// asks all peers whose zone is unknown at the same time.
func (x *Exchange) tellProviders(life context.Context, d digest.Digest, found []peer.AddrInfo) {
	ctx, cancel := context.WithTimeout(life, introduceTimeout)
	defer cancel()
	introduced := make(chan peer.ID)
	n := 0
	for _, ai := range found {
		if x.workers.start(func() {
			if !x.peers.Introduce(ctx, life, ai) {
				ai.ID = ""
			}
			introduced <- ai.ID
		}) {
			n++
		}
	}
	for range n {
		ev, known := x.peers.Lookup(<-introduced)
		if !known {
			continue
		}
		x.post(ev) // first: the core ignores providers that it does not know as members
		x.post(swarm.ProvidersFound{Digest: d, Peers: []swarm.MemberRef{{ID: ev.ID, Zone: ev.Zone}}})
	}
}
