package dht

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/internal/sleep"
)

// Locate returns the addresses of a node, or nil if it finds none. It begins by asking the
// connected nodes among first. If they give no address within Config.Stagger, it searches the DHT.
func (d *DHT) Locate(ctx context.Context, id peer.ID, first []peer.ID) (addrs []ma.Multiaddr) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var once sync.Once
	found := func(a []ma.Multiaddr) { once.Do(func() { addrs = a; cancel() }) }
	var requests sync.WaitGroup
	asked := false
	for _, other := range first {
		if !d.isConnected(other) {
			continue
		}
		asked = true
		requests.Go(func() {
			closer, _ := d.askForCloser(ctx, contact{server: serverOf(other)}, []byte(id))
			for _, c := range closer {
				if c.id == id && len(c.addrs) > 0 {
					found(c.addrs)
				}
			}
		})
	}
	if !asked || sleep.For(ctx, d.cfg.Stagger) {
		k, _ := d.table.current()
		if p, err := k.FindPeer(ctx, id); err == nil {
			found(d.usableAddrs(p.Addrs))
		}
	}
	requests.Wait()
	return addrs
}
