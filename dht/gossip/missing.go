package gossip

import (
	"context"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/meshproto"
)

// A report says that a member is missing. A watcher sends it as that member's presence, without a
// time for the next one. This file has what a node does with reports; watch.go decides when to send
// one.

const (
	// reportedProtocol tells a member that it has been reported. Its streams carry no bytes from the
	// watcher.
	reportedProtocol = "/meshd/reported/" + meshproto.Version
	maxNotices       = 16 // streams of reportedProtocol served at the same time
)

// asReport returns the report for a member that went missing when its clock showed seq.
func (p presence) asReport(seq uint64) presence {
	p.Seq = seq
	p.Every = 0
	p.Coord = nil
	return p
}

func (p presence) isReport() bool { return p.Every == 0 && !p.Leaving }

// applyReport marks a member as reported, unless it has spoken since it went missing. The member
// keeps its sequence number, so a report cannot outrank the presence that refutes it.
func (t *table) applyReport(report presence, now time.Time) outcome {
	m := t.members[report.ID]
	if m == nil || !isNewer(report.Seq, m.Seq, now) {
		return ignored
	}
	m.unrefuted = true
	if m.isReported() {
		return ignored
	}
	m.Reported = now
	return updated
}

func (m *member) isReported() bool { return !m.Reported.IsZero() }

// handleReport applies a report from a topic. The relays of a zone are arbiters for all zones, so
// a report about a relay takes the same path as its goodbye. mu is held.
func (g *Gossip) handleReport(report presence, data []byte, backbone bool) {
	v := g.table.applyReport(report, time.Now())
	if v == ignored {
		return
	}
	g.notify(report.ID, v)
	m := g.table.members[report.ID]
	near := m.Zone == g.cfg.Zone
	isRelay := m.Relay || report.Relay // this node may have missed its election
	switch {
	case backbone && !near && isRelay:
		g.enqueueForward(forward{data: data}, m.ID)
	case !backbone && near && isRelay && g.relay:
		g.enqueueForward(forward{backbone: true, data: data}, m.ID)
	}
}

// refute makes this node send its presence soon, because the mesh has heard that the node is gone.
// However many reports come, the node sends at most about one presence a second.
func (g *Gossip) refute() { wake(g.wakePresence) }

// answerNotice refutes a report that this node has missed, because it was cut off.
func (g *Gossip) answerNotice(_ context.Context, _ peer.ID, s io.ReadWriter) error {
	g.refute()
	_, err := s.Write([]byte{0})
	return err
}
