package topology

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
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
	}
}

// work is what Run does next.
type work struct {
	ups   []Member  // can be used now, or have changed
	downs []peer.ID // can no longer be used
	dials []func()
	pings []peer.ID
	wait  time.Duration // until there may be more
}

// isDue reports whether a time has come. If not, it makes sure that Run wakes up then.
func (w *work) isDue(at, now time.Time) bool {
	if at.After(now) {
		w.wait = min(w.wait, at.Sub(now))
	}
	return !at.After(now)
}

// review goes through all peers and returns what has to be done now.
func (m *Map) review(ctx context.Context, now time.Time) work {
	w := work{wait: time.Minute}
	m.mu.Lock()
	defer m.mu.Unlock()
	wanted, open := m.wanted(), m.openZones()
	var due []*entry // to be dialed
	dialing := 0
	for id, e := range m.peers {
		want := wanted(e)
		if want != e.protected {
			e.protected, e.dirty = want, true // a member that needs no connection is up anyway
			if want {
				m.host.ConnManager().Protect(id, protectTag)
			} else {
				m.host.ConnManager().Unprotect(id, protectTag)
			}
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
			m.coords.forget(id)
		}
	}
	for _, e := range m.nearest(due, max(maxDials-dialing, 0)) { // the end of a dial wakes the loop for the rest
		w.dials = append(w.dials, m.prepareDial(ctx, e))
	}
	return w
}

// report adds a member to those that came up, changed or went down, if it did. want says that this
// node should be connected to it, and open is what openZones returns. mu is held.
func (m *Map) report(e *entry, want bool, open map[string]bool, w *work) {
	e.dirty = false
	v := m.describe(e)
	v.Detour = v.Via != "" && !open[v.Zone] && !open[m.cfg.Zone]
	up := e.known && (e.connected || !want)
	switch {
	case up && (!e.isUp || hasChanged(e.reported, v)):
		e.isUp, e.reported = true, v
		w.ups = append(w.ups, v)
	case !up && e.isUp:
		e.isUp = false
		w.downs = append(w.downs, e.id)
	}
}

// hasChanged reports whether a member differs so much from what Up was last told that Up has to be
// called again.
func hasChanged(old, now Member) bool {
	d := now.Distance() - old.Distance()
	return old.Zone != now.Zone || old.Seed != now.Seed || old.Relay != now.Relay || old.DataAddr != now.DataAddr ||
		old.Unreachable != now.Unreachable || old.Via != now.Via || old.Detour != now.Detour || old.Connected != now.Connected ||
		(old.RTT == 0) != (now.RTT == 0) || 5*max(d, -d) > old.Distance()
}
