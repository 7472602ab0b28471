package dht

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
)

// Find looks up holders of blob and calls found with them as they arrive, one call at a time. It
// looks up the zone key first. If that finds fewer than three connected holders within
// Config.Stagger, Find looks up the global key too. It returns when all lookups have ended, with
// ctx's error or nil, even if nobody was found. A holder may be reported several times, may be
// down, and may have only a part of the blob; this node is never reported.
func (d *DHT) Find(ctx context.Context, blob digest.Digest, found func([]peer.AddrInfo)) error {
	var (
		mu      sync.Mutex
		holders []peer.AddrInfo
	)
	tell := func(peers []peer.AddrInfo) {
		mu.Lock()
		defer mu.Unlock()
		holders = append(holders, peers...)
		found(peers)
	}
	d.lookups.Add(1)
	zoneDone := make(chan struct{})
	go func() {
		defer close(zoneDone)
		d.lookup(ctx, zoneKey(d.cfg.Zone, blob), d.cfg.ZoneAnnouncers, tell)
	}()
	stagger := time.NewTimer(d.cfg.Stagger)
	defer stagger.Stop()
	select {
	case <-zoneDone:
	case <-stagger.C:
	case <-ctx.Done():
	}
	mu.Lock()
	enough := len(slices.DeleteFunc(slices.Clone(holders), func(p peer.AddrInfo) bool { return !d.isConnected(p.ID) })) >= 3
	mu.Unlock()
	if !enough && ctx.Err() == nil {
		d.lookup(ctx, globalKey(blob), d.cfg.ZoneAnnouncers, tell)
	}
	<-zoneDone
	return ctx.Err()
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
