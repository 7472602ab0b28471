package outdated

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

var log = logging.Logger("meshd/outdated")

const (
	protectTag = "meshd/outdated"
	// controlPrefix is what the ids of the control streams of all versions begin with.
	controlPrefix = "/meshd/swarm/"
)

// Guard keeps outdated peers from waiting for this node.
type Guard struct {
	Host   host.Host
	Zone   string
	Tunnel bool // this node is a seed that carries the connections of others
	// Greet tells a peer that this node is a seed, or else that it has left.
	Greet func(ctx context.Context, id peer.ID, asSeed bool) error
}

// Run greets each outdated peer that connects, until ctx is done.
func (g Guard) Run(ctx context.Context) error {
	identified, err := g.Host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		return err
	}
	var greetings sync.WaitGroup
	defer greetings.Wait()
	defer identified.Close()
	g.Host.SetStreamHandlerMatch(controlPrefix, isOtherControl, func(s network.Stream) { g.serveControl(ctx, s) })
	defer g.Host.RemoveStreamHandler(controlPrefix)

	meet := func(id peer.ID) {
		if !Is(g.Host, id) {
			g.Host.ConnManager().Unprotect(id, protectTag)
			return
		}
		g.keepConnection(id)
		greetings.Go(func() { g.greet(ctx, id) })
	}
	for _, p := range Peers(g.Host) {
		meet(p.ID)
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-identified.Out(): // comes again whenever the peer begins to serve a protocol
			if e, ok := e.(event.EvtPeerIdentificationCompleted); ok {
				meet(e.Peer)
			}
		}
	}
}

// keepConnection keeps the connection to a peer from being closed as idle. The log names each peer
// once.
func (g Guard) keepConnection(id peer.ID) {
	conns := g.Host.ConnManager()
	if !conns.IsProtected(id, protectTag) {
		agent := p2p.AgentOf(g.Host.Peerstore(), id)
		log.Infow("peer speaks another protocol, sharing nothing with it", "peer", id, "host", agent.Host, "version", agent.Version)
		conns.Protect(id, protectTag)
	}
}

func (g Guard) greet(ctx context.Context, id peer.ID) {
	if err := g.Greet(ctx, id, g.Tunnel); err != nil {
		log.Debugw("cannot greet an outdated peer", "peer", id, "err", err)
	}
}

func isOtherControl(p protocol.ID) bool {
	version, isControl := strings.CutPrefix(string(p), controlPrefix)
	return isControl && version != meshproto.Version
}

// serveControl keeps a peer that has opened a control stream from waiting for a response.
func (g Guard) serveControl(ctx context.Context, s network.Stream) {
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if !g.Tunnel { // stale gossip has made the peer take this node for a member again
		g.greet(ctx, s.Conn().RemotePeer())
	} else if errors.Is(g.declineAll(ctx, s), io.EOF) {
		_ = s.Close()
		return
	}
	_ = s.Reset()
}
