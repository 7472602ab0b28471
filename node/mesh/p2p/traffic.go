package p2p

import (
	"time"

	"github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/internal/sockets"
)

// controlTraffic counts control messages towards the node's rate limits. They never wait; the
// transfer of pieces slows down instead. It implements libp2p's metrics.Reporter, but keeps no
// statistics.
type controlTraffic struct {
	limits  *pace.Limits
	network sockets.Network // is told of writes, unless it is nil
}

func (c controlTraffic) LogSentMessage(n int64) { c.limits.Upload.Charge(int(n)) }
func (c controlTraffic) LogRecvMessage(n int64) { c.limits.Download.Charge(int(n)) }

func (c controlTraffic) LogSentMessageStream(_ int64, p protocol.ID, to peer.ID) {
	if c.network != nil {
		c.network.NoteWrite(string(p), string(to))
	}
}

func (controlTraffic) LogRecvMessageStream(int64, protocol.ID, peer.ID)      {}
func (controlTraffic) GetBandwidthForPeer(peer.ID) (s metrics.Stats)         { return s }
func (controlTraffic) GetBandwidthForProtocol(protocol.ID) (s metrics.Stats) { return s }
func (controlTraffic) GetBandwidthTotals() (s metrics.Stats)                 { return s }
func (controlTraffic) GetBandwidthByPeer() map[peer.ID]metrics.Stats         { return nil }
func (controlTraffic) GetBandwidthByProtocol() map[protocol.ID]metrics.Stats { return nil }
func (controlTraffic) Reset()                                                {}
func (controlTraffic) TrimIdle(time.Time)                                    {}

var _ metrics.Reporter = controlTraffic{}
