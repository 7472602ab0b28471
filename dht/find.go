package dht

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/semaphore"
)

// Find looks up holders of blob and calls found with them as they arrive, one call at a time. It
// looks up the zone key first. If that finds fewer than three holders within Config.Stagger, Find
// looks up the global key too. It returns when all lookups have ended, with ctx's error or nil, even
// if nobody was found. Each holder is connected when it is reported, but may have only a part of the
// blob. This node is never reported.
func (d *DHT) Find(ctx context.Context, blob digest.Digest, found func([]peer.AddrInfo)) error {
	d.lookups.Add(1)
	var mu sync.Mutex
	var count atomic.Int64
	tell := func(peers []peer.AddrInfo) {
		count.Add(int64(len(peers)))
		mu.Lock()
		defer mu.Unlock()
		found(peers)
	}
	zoneDone := make(chan struct{})
	go func() {
		defer close(zoneDone)
		d.findLiving(ctx, zoneKey(d.cfg.Zone, blob), tell)
	}()
	stagger := time.NewTimer(d.cfg.Stagger)
	defer stagger.Stop()
	select {
	case <-zoneDone:
	case <-stagger.C:
	case <-ctx.Done():
	}
	if count.Load() < 3 && ctx.Err() == nil {
		var asking sync.WaitGroup
		if count.Load() == 0 && d.cfg.Members.Count() >= d.cfg.Sizes.Large {
			asking.Go(func() { d.askNeighbours(ctx, blob, tell) })
		}
		d.findLiving(ctx, globalKey(blob), tell)
		asking.Wait()
	}
	<-zoneDone
	return ctx.Err()
}

// A search dials holdersAtOnce holders at a time. A dial that takes longer than slowDial goes on
// for up to holderTimeout, but no longer counts against that limit.
const (
	holdersAtOnce = 16
	slowDial      = 400 * time.Millisecond
	holderTimeout = 5 * time.Second
	maxNamed      = 1024 // holders that a search takes from servers
)

// findLiving calls tell with the providers of a key that are connected or take a connection, until
// it has found Config.ZoneAnnouncers. The servers of a large mesh cannot tell which providers are
// dead.
func (d *DHT) findLiving(ctx context.Context, key cid.Cid, tell func([]peer.AddrInfo)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var living atomic.Int64
	found := func(peers ...peer.AddrInfo) {
		if tell(peers); living.Add(int64(len(peers))) >= int64(d.cfg.ZoneAnnouncers) {
			cancel()
		}
	}
	var dials sync.WaitGroup
	defer dials.Wait()
	slots := semaphore.NewWeighted(holdersAtOnce)
	dial := func(p peer.AddrInfo) {
		if slots.Acquire(ctx, 1) != nil {
			return
		}
		release := sync.OnceFunc(func() { slots.Release(1) })
		defer release()
		defer time.AfterFunc(slowDial, release).Stop()
		ctx, cancel := context.WithTimeout(ctx, holderTimeout)
		defer cancel()
		err := d.host.Connect(ctx, p)
		if err != nil && len(p.Addrs) == 0 && d.cfg.Members.Count() >= d.cfg.Sizes.Large { // the server has lost its addresses
			p.Addrs = d.Locate(ctx, p.ID, nil)
			err = d.host.Connect(ctx, p)
		}
		if err == nil {
			found(p)
		}
	}
	d.lookup(ctx, key, maxNamed, func(named []peer.AddrInfo) {
		var connected []peer.AddrInfo
		for _, p := range named {
			if d.isConnected(p.ID) {
				connected = append(connected, p)
			} else {
				dials.Go(func() { dial(p) })
			}
		}
		if len(connected) > 0 {
			found(connected...)
		}
	})
}

// askNeighbours calls tell with the neighbours in this zone that hold a blob themselves. A small
// zone of a large mesh has hardly any DHT servers of its own, so searches are slow, and fail if the
// zone is cut off. But all members of such a zone are neighbours, and can be asked directly.
func (d *DHT) askNeighbours(ctx context.Context, blob digest.Digest, tell func([]peer.AddrInfo)) {
	ctx, cancel := context.WithTimeout(ctx, holderTimeout)
	defer cancel()
	k, _ := d.table.current()
	key := zoneKey(d.cfg.Zone, blob).Hash()
	var requests sync.WaitGroup
	for _, id := range d.cfg.Neighbours() {
		if !d.cfg.InZone(id) || !d.isConnected(id) {
			continue
		}
		requests.Go(func() {
			response, _ := k.MessageSender().SendRequest(ctx, id, pb.NewMessage(pb.Message_GET_PROVIDERS, key, 0))
			if slices.ContainsFunc(response.GetProviderPeers(), func(p *pb.Message_Peer) bool { return peer.ID(p.Id) == id }) {
				tell([]peer.AddrInfo{{ID: id, Addrs: d.usableAddrs(d.host.Peerstore().Addrs(id))}})
			}
		})
	}
	requests.Wait()
}

// lookup searches for providers of a key and calls tell with them as they arrive. It stops when it
// has found limit of them; 0 means no limit.
func (d *DHT) lookup(ctx context.Context, key cid.Cid, limit int, tell func([]peer.AddrInfo)) {
	k, _ := d.table.current()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ch := k.FindProvidersAsync(ctx, key, limit)
	for first := range ch {
		var batch []peer.AddrInfo
		for _, p := range append(drain(ch), first) {
			if p.ID != d.host.ID() {
				batch = append(batch, peer.AddrInfo{ID: p.ID, Addrs: d.usableAddrs(p.Addrs)})
			}
		}
		if len(batch) > 0 {
			tell(batch)
		}
	}
}

// drain returns all values that can be received from ch without waiting.
func drain(ch <-chan peer.AddrInfo) []peer.AddrInfo {
	var out []peer.AddrInfo
	for {
		select {
		case p, ok := <-ch:
			if !ok {
				return out
			}
			out = append(out, p)
		default:
			return out
		}
	}
}
