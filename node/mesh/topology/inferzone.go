package topology

import (
	"math/rand/v2"
	"time"
)

// InferZone joins a nearby zone, if there is one, without waiting for the next window. It returns
// the node's zone, "" while undecided. Call it for a node that has just joined the mesh.
func (m *Map) InferZone() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inferrer.window(time.Now(), m.sightings())
	return m.inferrer.name
}

// inferZone checks once per Config.ZoneWindow in which zone the node should be. If that has
// changed, it calls Config.ZoneChanged. It returns the time until the next check.
func (m *Map) inferZone(now time.Time) time.Duration {
	if !m.cfg.Inferred {
		return m.cfg.ZoneWindow
	}
	m.mu.Lock()
	moved := ""
	if m.nextWindow.IsZero() || !now.Before(m.nextWindow) {
		if !m.nextWindow.IsZero() && m.inferrer.window(now, m.sightings()) {
			moved = m.inferrer.name
		}
		m.nextWindow = now.Add(time.Duration((0.9 + 0.2*rand.Float64()) * float64(m.cfg.ZoneWindow)))
	}
	wait := m.nextWindow.Sub(now)
	m.mu.Unlock()
	if moved != "" {
		m.cfg.ZoneChanged(moved)
	}
	return wait
}

// sightings returns the connected members with a measured RTT, for zoneInferrer. mu is held.
func (m *Map) sightings() []sighting {
	var out []sighting
	for id, e := range m.peers {
		if rtt := e.rtts.least(); e.known && e.connected && rtt > 0 {
			out = append(out, sighting{id, e.member.Zone, e.member.Inferred, rtt})
		}
	}
	return out
}
