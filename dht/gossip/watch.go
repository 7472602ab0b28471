package gossip

import (
	"context"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/sleep"
)

// A watcher acts once a connection has been lost, or has been back, for some time. That time is
// watchDelay, plus rankDelay for each member that ranks above the watcher. So relays are reported
// first, and a zone hears of about 20 members a second, however many go or return at once.
const (
	watchDelay = 3 * time.Second
	rankDelay  = 50 * time.Millisecond
)

// watch is what a node has seen of its connection to one of the members just above it in rank.
type watch struct {
	connected bool
	since     time.Time // when connected last changed
	// refutes means that the member has been connected, and can refute a report. Other members are
	// never reported, so that a watcher with a bad link cannot take them out of the mesh.
	refutes bool
}

// duty is what a watcher has to do about a member.
type duty uint8

const (
	noDuty       duty = iota
	reportMember      // tell the zone that the member is missing
	tellMember        // tell the member that it has been reported
)

// observe notes whether the member is connected now.
func (w *watch) observe(connected bool, now time.Time) {
	if connected != w.connected {
		w.connected = connected
		w.since = now
	}
}

// duty returns what has to be done about the member now. above is the number of members that rank
// above the watcher.
func (w watch) duty(m *member, above int, now time.Time) duty {
	if !w.refutes || now.Sub(w.since) < watchDelay+time.Duration(above)*rankDelay {
		return noDuty
	}
	hasSpoken := !isNewer(m.seqAt(w.since), m.Seq, now)
	switch {
	case w.connected && m.unrefuted:
		return tellMember
	case w.connected, m.unrefuted, hasSpoken:
		return noDuty
	}
	return reportMember
}

// seqAt returns the sequence number that the member's own clock showed at the time at.
func (m *member) seqAt(at time.Time) uint64 {
	return m.helloSeq + uint64(max(at.Sub(m.helloAt).Milliseconds(), 0))
}

// watcher reports the members that this node watches when they go missing. Only heartbeat uses it.
type watcher struct {
	g       *Gossip
	watches map[peer.ID]watch
}

// check looks at the connections to the watched members, and starts the reports and notices that
// are due in tasks. watched has the members nearest in rank first. check looks only at the nearest
// ones, so a node that is cut off reports only a few.
func (w *watcher) check(ctx context.Context, watched []peer.ID, tasks *errgroup.Group) {
	g, now := w.g, time.Now()
	watched = watched[:min(len(watched), 2*g.cfg.Relays)]
	next := make(map[peer.ID]watch, len(watched))
	for _, id := range watched {
		seen := w.watches[id]
		seen.observe(g.host.Network().Connectedness(id) == network.Connected, now)
		if seen.connected {
			seen.refutes = g.hasGreeted(id)
		}
		next[id] = seen
	}
	w.watches = next

	large := g.IsLarge() // in a smaller mesh all nodes are connected to the relays
	g.mu.Lock()
	defer g.mu.Unlock()
	above := g.table.countAbove(g.cfg.Zone)
	for place, id := range watched {
		m := g.table.members[id]
		if m == nil || m.Seed { // all nodes are connected to the seeds
			continue
		}
		switch d := next[id].duty(m, above, now); {
		case d == tellMember:
			tasks.Go(func() error { g.tellReported(ctx, id); return nil })
		case d == reportMember && large:
			report := m.asReport(m.seqAt(next[id].since))
			tasks.Go(func() error { g.publishReport(ctx, report, place); return nil })
		}
	}
}

// hasGreeted reports whether a connected member has greeted this node.
func (g *Gossip) hasGreeted(id peer.ID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.table.members[id]
	return m != nil && !m.helloAt.IsZero()
}

// countAbove returns how many members of a zone rank above this node.
func (t *table) countAbove(zone string) (count int) {
	own := rank(zone, t.self)
	for _, m := range t.members {
		if m.Zone == zone && m.rank > own {
			count++
		}
	}
	return count
}

// publishReport waits for this watcher's turn, and publishes a report unless it has become needless.
func (g *Gossip) publishReport(ctx context.Context, report presence, turn int) {
	if !sleep.For(ctx, time.Duration(turn)*forwardDelay) {
		return
	}
	g.mu.Lock()
	m := g.table.members[report.ID]
	needed := m != nil && !m.unrefuted && isNewer(report.Seq, m.Seq, time.Now())
	g.mu.Unlock()
	if !needed {
		return
	}
	log.Infow("reporting a member as missing", "peer", report.ID)
	if err := g.zone.Publish(ctx, report.encode()); err != nil && ctx.Err() == nil {
		log.Warnw("cannot report a missing member", "peer", report.ID, "err", err)
	}
}

// tellReported tells a connected member that it has been reported. The next check repeats that
// until the member's presence has come.
func (g *Gossip) tellReported(ctx context.Context, id peer.ID) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "report"), housekeeping)
	defer cancel()
	err := ask.Peer(ctx, g.host, id, reportedProtocol, func(s io.ReadWriter) error {
		_, err := s.Read(make([]byte, 1))
		return err
	})
	if err != nil {
		log.Debugw("cannot tell a member that it has been reported", "peer", id, "err", err)
	}
}
