package gossip

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"
)

const (
	housekeeping      = 4 * time.Second // how often silent members are expired and relays elected
	earlyHousekeeping = time.Second     // the same for a new node, for the first earlyRounds times
	earlyRounds       = 30
	earlyPresences    = 3 // how many presences a new node sends faster than later ones
)

// presencePerInterval is the number of presence messages that all known members together send
// within Config.Interval. Larger meshes send less often.
const presencePerInterval = 60

// heartbeat publishes this node's presence again and again until ctx is done. It also removes
// silent members from the table, joins and leaves the backbone, and reports missing members.
func (g *Gossip) heartbeat(ctx context.Context) error {
	var eg errgroup.Group
	defer eg.Wait() //nolint:errcheck // readers and the watcher's tasks return nil
	addrs := g.host.Addrs()
	bb := &backboneSub{g: g}
	defer bb.leave()
	watcher := &watcher{g: g}
	beat, rounds := time.NewTicker(earlyHousekeeping), 0
	defer beat.Stop()
	timer, next := time.NewTimer(0), time.Now()
	early := earlyPresences
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-g.wakePresence:
			// Wait a little: the topic's streams to a new neighbour are still opening, and several
			// nodes may have met it.
			if soon := jitter(min(g.cfg.Interval/8, 1250*time.Millisecond)); time.Until(next) > soon {
				next = time.Now().Add(soon)
				timer.Reset(soon)
			}
			continue
		case <-timer.C:
			g.publishPresence(ctx)
			wait := jitter(g.cfg.Interval / 3)
			if early--; early < 0 {
				wait = g.nextPresence()
			}
			next = time.Now().Add(wait)
			timer.Reset(wait)
			continue
		case <-g.wakeAddrs:
		case <-beat.C:
		}
		if rounds++; rounds == earlyRounds {
			beat.Reset(housekeeping)
		}
		if now := g.host.Addrs(); !sameAddrs(addrs, now) {
			addrs = now
			g.greetAll()
			wake(g.wakePresence)
		}
		g.expire()
		g.greetLastingPeers()
		watched, err := bb.elect(ctx, &eg)
		if err != nil {
			return err
		}
		watcher.check(ctx, watched, &eg)
	}
}

// AddrsChanged makes the node tell others at once if it has other addresses now.
func (g *Gossip) AddrsChanged() { wake(g.wakeAddrs) }

// nextPresence returns how long this node waits before it sends its next presence, with jitter.
func (g *Gossip) nextPresence() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return jitter(g.presenceInterval())
}

// presenceInterval returns the time between two presence messages of this node. It grows with the
// number of members, so that the traffic at each node stays the same. mu is held.
func (g *Gossip) presenceInterval() time.Duration {
	n := time.Duration(len(g.table.members) + 1)
	return min(max(g.cfg.Interval, n*g.cfg.Interval/presencePerInterval), maxEvery).Truncate(time.Millisecond)
}

func (g *Gossip) publishPresence(ctx context.Context) {
	data := g.presence().encode()
	if err := g.zone.Publish(ctx, data); err != nil && ctx.Err() == nil {
		log.Warnw("cannot publish presence", "err", err)
	}
	if g.Relay() {
		if err := g.backbone.Publish(ctx, data); err != nil && ctx.Err() == nil {
			log.Warnw("cannot publish presence to other zones", "err", err)
		}
	}
}

// presence returns a message that describes this node, with a new sequence number.
func (g *Gossip) presence() presence {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := presence{Seq: g.nextSeq(), Every: g.presenceInterval(), Member: Member{
		ID: g.self, Zone: g.cfg.Zone, Inferred: g.cfg.Inferred, Seed: g.cfg.Seed, Relay: g.relay || g.cfg.Seed,
		DataHost: g.cfg.DataHost, DataPort: g.cfg.DataPort,
	}}
	if g.cfg.Coordinate != nil {
		if c := g.cfg.Coordinate(); c.valid() {
			p.Coord = &c
		}
	}
	p.Addrs = slices.DeleteFunc(slices.Clone(g.host.Addrs()), func(a ma.Multiaddr) bool { return len(a.Bytes()) > maxAddr })
	if n := len(p.Addrs); n > maxAddrs { // the last ones say how to reach the node from outside
		p.Addrs = slices.Delete(p.Addrs, maxAddrs-2, n-2)
	}
	return p
}

// nextSeq returns the sequence number for a new message of this node. mu is held.
func (g *Gossip) nextSeq() uint64 {
	g.seq = max(g.seq+1, uint64(time.Now().UnixMilli()))
	return g.seq
}

// handlePresence applies a presence from a topic to the table of members. A relay also forwards
// some presences. From the backbone into its zone it forwards those of other zones' members that
// are leaving or that isContact selects. From its zone to the backbone it forwards goodbyes,
// because a host of a large mesh may have no neighbour on the backbone.
func (g *Gossip) handlePresence(p presence, data []byte, backbone bool) {
	p.Addrs = g.cfg.AddrFilter(p.Addrs)
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case p.ID == g.self && (p.isReport() || p.Leaving):
		g.refute()
		return
	case p.isReport():
		g.handleReport(p, data, backbone)
		return
	}
	g.noticeSelf(p)
	if m := g.table.members[p.ID]; m != nil {
		m.unrefuted = false
	}
	v := g.table.apply(p, false, now, 0)
	g.notify(p.ID, v)
	leaves, near := v == departed || v == departing, p.Zone == g.cfg.Zone
	switch {
	case backbone && !near && (leaves || v != ignored && g.table.isContact(p.ID, g.cfg.Sizes.Contacts)):
		g.enqueueForward(forward{data: data}, p.ID)
	case !backbone && near && leaves && g.relay:
		g.enqueueForward(forward{backbone: true, data: data}, p.ID)
	}
}

func (g *Gossip) expire() {
	isConnected := func(id peer.ID) bool {
		return g.host.Network().Connectedness(id) == network.Connected
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range g.table.expire(time.Now(), isConnected) {
		g.notify(id, dropped)
	}
}
