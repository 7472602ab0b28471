package gossip

import (
	"sync/atomic"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/proto"
)

// Stats counts the traffic since New. Bytes are those of pubsub frames, without the overhead of
// the connection.
type Stats struct {
	BytesIn    int64 `json:"bytes_in"`   // from neighbours
	BytesOut   int64 `json:"bytes_out"`  // to neighbours
	Delivered  int64 `json:"delivered"`  // messages accepted from neighbours
	Duplicates int64 `json:"duplicates"` // further copies of messages that had arrived before
	Rejected   int64 `json:"rejected"`   // invalid messages
	Dropped    int64 `json:"dropped"`    // messages above a neighbour's limit, or lost to a full queue
}

// traffic has the counters of Stats. pubsub calls its methods from several goroutines.
type traffic struct {
	in, out, delivered, duplicates, rejected, dropped atomic.Int64
}

var _ pubsub.RawTracer = (*traffic)(nil)

func (t *traffic) stats() Stats {
	return Stats{
		BytesIn: t.in.Load(), BytesOut: t.out.Load(), Delivered: t.delivered.Load(), Duplicates: t.duplicates.Load(),
		Rejected: t.rejected.Load(), Dropped: t.dropped.Load(),
	}
}

func (t *traffic) SendRPC(rpc *pubsub.RPC, _ peer.ID) { t.out.Add(int64(proto.Size(&rpc.RPC))) }
func (t *traffic) DropRPC(*pubsub.RPC, peer.ID)       { t.dropped.Add(1) }
func (t *traffic) DeliverMessage(*pubsub.Message)     { t.delivered.Add(1) }
func (t *traffic) DuplicateMessage(*pubsub.Message)   { t.duplicates.Add(1) }

func (t *traffic) UndeliverableMessage(*pubsub.Message) { t.dropped.Add(1) }

// RejectMessage is called for a message that breaks pubsub's own rules, such as one with a
// signature. screen counts the messages that break ours.
func (t *traffic) RejectMessage(*pubsub.Message, string) { t.rejected.Add(1) }

func (t *traffic) RecvRPC(*pubsub.RPC)                      {} // counted in join
func (t *traffic) OnNewOutboundStream(peer.ID, protocol.ID) {}
func (t *traffic) OnClosedOutboundStream(peer.ID)           {}
func (t *traffic) Join(string)                              {}
func (t *traffic) Leave(string)                             {}
func (t *traffic) Graft(peer.ID, string)                    {}
func (t *traffic) Prune(peer.ID, string)                    {}
func (t *traffic) ValidateMessage(*pubsub.Message)          {}
func (t *traffic) ThrottlePeer(peer.ID)                     {}

func (t *traffic) SendRPCCompleted(*pubsub.RPC, peer.ID, time.Duration) {}
