package gossip

import (
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/peer"
)

// tracer is told by pubsub what it does. It counts the traffic, charges neighbours for their
// messages, and ends protections that pubsub leaves behind.
type tracer struct {
	*traffic
	limits *neighbourLimits
	conns  connmgr.ConnManager
	topics []string
}

// DeliverMessage is called for the first copy of each message that has passed screen.
func (t tracer) DeliverMessage(m *pubsub.Message) {
	t.traffic.DeliverMessage(m)
	msg, _ := decode(m.GetData()) // screen has checked it
	t.limits.of(m.ReceivedFrom).charge(msg)
}

// OnClosedOutboundStream is called when pubsub takes a peer out of its meshes, usually because the
// peer has disconnected. pubsub protects the connections of mesh peers, but ends the protection
// only when it prunes a peer. This method ends it too, or no later connection to the peer would
// ever close as idle.
func (t tracer) OnClosedOutboundStream(id peer.ID) {
	for _, topic := range t.topics {
		t.conns.Unprotect(id, "pubsub:"+topic)
	}
}
