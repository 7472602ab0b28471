package control

import (
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// ReadsRanges reports whether a seed can be asked for a range of a blob.
func (p *Peers) ReadsRanges(seed peer.ID) bool { return p.speaks(seed, protocol8) }

// toOlder returns a message without the values that a peer would refuse in the protocol that it speaks.
func toOlder(spoken protocol.ID, msg swarm.Message) swarm.Message {
	switch m := msg.(type) {
	case swarm.Refuse:
		switch {
		case m.Kind == swarm.OriginNearer && !isAtLeast(spoken, protocol5):
			m.Kind = swarm.OriginRefused
		case m.Kind == swarm.OriginWrongBytes && !isAtLeast(spoken, protocol8):
			m.Kind = swarm.OriginInvalid
		}
		return m
	case swarm.Hello:
		if !isAtLeast(spoken, protocol8) {
			m.Leftovers, m.Mirrored, m.Repairing, m.PeersOnly = false, false, false, false
		}
		return m
	case swarm.AskSeed:
		m.NoMirror = m.NoMirror && isAtLeast(spoken, protocol8)
		if !isAtLeast(spoken, Protocol) {
			m.Layer = swarm.Layer{}
		}
		return m
	}
	return msg
}

// fromOlder translates a message that has come by an older protocol into what it means today. ok is
// false if the message has to be ignored.
func fromOlder(spoken protocol.ID, msg swarm.Message) (_ swarm.Message, ok bool) {
	switch m := msg.(type) {
	case swarm.Arriving:
		return m, isAtLeast(spoken, protocol4)
	case swarm.Hello:
		if !isAtLeast(spoken, protocol8) {
			m.Leftovers = !m.Want && !m.Have.Full()
		}
		return m, true
	}
	return msg, true
}
