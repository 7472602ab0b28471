package bootstrap

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

const (
	rejoinInterval = 2 * time.Second // between two rounds
	triesOfLost    = 2               // members tried in one round while others are connected
	maxEntrances   = 16
)

// rejoin tries to reach the saved members that are lost, until ctx is done. A round does not wait
// for the previous one, whose dials may hang.
func (b *Bootstrapper) rejoin(ctx context.Context) {
	var tries sync.WaitGroup
	defer tries.Wait()
	var updates throttle
	for n := triesAlone; ; {
		if n == triesAlone || updates.isDue() {
			members := b.cfg.Members()
			b.saved.update(members, time.Now())
			updates.done(len(members))
		}
		for _, m := range b.saved.due(n, time.Now()) {
			tries.Go(func() { b.trySaved(ctx, m) })
		}
		b.tellEntrances()
		if !sleep.For(ctx, min(rejoinInterval, b.cfg.Interval)) {
			return
		}
		if n = triesOfLost; b.cfg.Connected() == 0 {
			n = triesAlone
		}
	}
}

// trySaved connects to whichever members answer at the addresses of the lost member m. It forgets
// m if other members answer at all of its addresses, or if this node refuses it.
func (b *Bootstrapper) trySaved(ctx context.Context, m Saved) {
	ids, errs := make([]peer.ID, len(m.Addrs)), make([]error, len(m.Addrs))
	var wg sync.WaitGroup
	for i, addr := range m.Addrs {
		wg.Go(func() {
			if ids[i], errs[i] = b.peerAt(ctx, addr); errs[i] == nil {
				errs[i] = b.connect(ctx, peer.AddrInfo{ID: ids[i], Addrs: []multiaddr.Multiaddr{addr}})
			}
		})
	}
	wg.Wait()
	err := errors.Join(errs...)
	b.saved.setForeign(m.ID, errors.Is(err, p2p.ErrOtherKey))
	if replaced := err == nil && !slices.Contains(ids, m.ID); replaced || errors.Is(err, errRefused) {
		b.saved.forget(m.ID)
	}
	if err != nil && ctx.Err() == nil {
		log.Debugw("cannot connect to a lost member", "peer", m.ID, "err", err)
	}
}

// Lost returns the members that this node has been connected to within the last days, and cannot
// reach. It leaves out those that said goodbye or are not expected.
func (b *Bootstrapper) Lost() []Saved {
	b.saved.update(b.cfg.Members(), time.Now())
	return slices.DeleteFunc(b.saved.list(), func(m Saved) bool { return !m.Lost || m.Left || !m.Expected })
}

// TryLostSoon ends the pauses between the tries of lost members. The caller knows that the network
// has changed.
func (b *Bootstrapper) TryLostSoon() { b.saved.tryAllSoon() }

// setConfigured notes to which addresses --bootstrap leads.
func (b *Bootstrapper) setConfigured(targets []target) {
	var ips []netip.Addr
	for _, t := range targets {
		ips = append(ips, p2p.IPOf(t.addr))
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	if len(ips) > 0 {
		b.configured.Store(&ips)
		b.tellEntrances()
	}
}

// tellEntrances calls Config.Entrances with the addresses of --bootstrap. A node without any, such
// as the first one, uses the addresses from which members have connected to it.
func (b *Bootstrapper) tellEntrances() {
	var ips []netip.Addr
	if configured := b.configured.Load(); configured != nil {
		ips = *configured
	} else {
		for _, m := range b.saved.list() {
			if m.Zone != "" && len(m.Addrs) > 0 { // earlier releases saved addresses in any order
				ips = append(ips, p2p.IPOf(m.Addrs[0]))
			}
		}
		slices.SortFunc(ips, netip.Addr.Compare)
	}
	b.cfg.Entrances(ips[:min(len(ips), maxEntrances)])
}
