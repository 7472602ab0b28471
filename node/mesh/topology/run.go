package topology

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/internal/sleep"
)

// Run keeps connections and measures RTTs until ctx is done. It returns nil when its goroutines
// have ended, without calling Down for the members that are still up.
func (m *Map) Run(ctx context.Context) error {
	notifiee := &network.NotifyBundle{ConnectedF: m.onConnected, DisconnectedF: m.onDisconnected}
	m.host.Network().Notify(notifiee)
	defer m.host.Network().StopNotify(notifiee)
	for _, c := range m.host.Network().Conns() {
		m.onConnected(m.host.Network(), c)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.closeIdleConns(ctx) })
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.wakeups:
		case <-timer.C:
		}
		w := m.review(ctx, time.Now())
		for _, id := range w.downs {
			log.Debugw("member down", "peer", id)
			m.cfg.Down(id)
		}
		for _, v := range w.ups {
			log.Debugw("member up", "peer", v.ID, "zone", v.Zone, "dur", v.Distance())
			m.cfg.Up(v)
		}
		for _, dial := range w.dials {
			wg.Go(dial)
		}
		for _, id := range w.pings {
			wg.Go(func() { m.ping(ctx, id) })
		}
		timer.Reset(min(w.wait, m.inferZone(time.Now())))
		sleep.For(ctx, w.pause)
	}
}

// work is what Run does next.
type work struct {
	ups   []Member  // can be used now, or have changed
	downs []peer.ID // can no longer be used
	dials []func()
	pings []peer.ID
	wait  time.Duration // until there may be more
	pause time.Duration // before the next review, at least
}

// isDue reports whether a time has come. If not, it makes sure that Run wakes up then.
func (w *work) isDue(at, now time.Time) bool {
	if at.After(now) {
		w.wait = min(w.wait, at.Sub(now))
	}
	return !at.After(now)
}

// pausePerPeer is how long Run pauses in a large mesh for each peer that a review has looked at.
// So one review handles several changes, and reviews take a bounded share of the time.
const pausePerPeer = 50 * time.Microsecond

// review goes through the active peers and returns what has to be done now.
func (m *Map) review(ctx context.Context, now time.Time) work {
	w := work{wait: time.Minute}
	m.mu.Lock()
	defer m.mu.Unlock()
	looked := len(m.active)
	if m.chooseAgain {
		looked = len(m.peers)
		m.chooseNeighbours()
	}
	if m.large {
		w.pause = time.Duration(looked) * pausePerPeer
	}
	open := m.openZones()
	var due []*entry // to be dialed
	dialing := 0
	for id, e := range m.active {
		want := e.protected
		if e.downTime.runs() && w.isDue(e.downTime.until, now) {
			e.downTime.end()
			e.dirty = true
		}
		if e.mayRefute() && w.isDue(e.member.Reported.Add(refuteTime), now) {
			e.missing, e.dirty = true, true
		}
		if !e.repeatUp.IsZero() && w.isDue(e.repeatUp, now) {
			e.repeatUp, e.lastUp, e.dirty = time.Time{}, summary{}, true
		}
		if e.dirty || e.path.via != "" {
			m.report(e, want, open, &w)
		}
		if e.connected && e.known && e.pingedAt.IsZero() && w.isDue(e.nextPing, now) {
			e.pingedAt = now
			w.pings = append(w.pings, id)
		}
		switch {
		case e.stopDial != nil:
			dialing++
		case !e.isDirect() && want:
			if w.isDue(e.nextDial, now) {
				due = append(due, e)
			}
		case !e.known && !e.connected:
			delete(m.peers, id)
			delete(m.active, id)
			m.coords.forget(id)
		case !e.connected && !e.waitsForTimer():
			delete(m.active, id)
		}
	}
	for _, e := range m.nearest(due, max(maxDials-dialing, 0)) { // the end of a dial wakes the loop for the rest
		w.dials = append(w.dials, m.prepareDial(ctx, e))
	}
	return w
}

// waitsForTimer reports whether review has work for an unconnected peer at a later time.
func (e *entry) waitsForTimer() bool {
	return e.downTime.runs() || e.mayRefute() || !e.repeatUp.IsZero()
}

// report adds a member to w if it has come up, changed or gone down. want says that this node
// should be connected to the member, and open is the result of openZones. mu is held.
func (m *Map) report(e *entry, want bool, open map[string]bool, w *work) {
	e.dirty = false
	v := m.describe(e)
	v.Detour = v.Via != "" && !open[v.Zone] && !open[m.cfg.Zone]
	up := e.known && (e.connected || !want && !e.isPresumedDead())
	switch {
	case up && (!e.isUp || e.lastUp.differsFrom(v)):
		e.isUp, e.lastUp = true, summaryOf(v)
		w.ups = append(w.ups, v)
	case !up && e.isUp:
		e.isUp = false
		w.downs = append(w.downs, e.id)
	}
}

// roles is what a member is in the mesh.
type roles struct {
	zone        string
	seed, relay bool
}

func rolesOf(g gossip.Member) roles { return roles{g.Zone, g.Seed, g.Relay} }

// summary has the fields of a Member whose change causes a call of Config.Up.
type summary struct {
	roles
	dataAddr string
	via      peer.ID
	distance time.Duration

	unreachable, detour, connected, measured bool
}

func summaryOf(v Member) summary {
	return summary{rolesOf(v.Member), v.DataAddr, v.Via, v.Distance(), v.Unreachable, v.Detour, v.Connected, v.RTT != 0}
}

// differsFrom reports whether a member has changed so much that Config.Up has to be called again.
func (s summary) differsFrom(v Member) bool {
	now := summaryOf(v)
	if 5*(now.distance-s.distance).Abs() <= s.distance {
		now.distance = s.distance
	}
	return now != s
}
