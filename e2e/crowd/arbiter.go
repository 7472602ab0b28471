package crowd

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/control"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

// serveAsArbiter lets the policy respond to the messages of peers until ctx is done. The member wants no
// blob, so the policy only grants leases and names peers.
func (m *member) serveAsArbiter(ctx context.Context) {
	cfg := swarm.DefaultConfig()
	cfg.Self, cfg.Zone = swarm.PeerID(m.ID()), m.zone
	core, began := swarm.New(cfg, m.position), time.Now()
	var (
		mu    sync.Mutex // guards core
		peers *control.Peers
	)
	step := func(ev swarm.Event) {
		mu.Lock()
		defer mu.Unlock()
		for _, a := range core.Step(swarm.Time(time.Since(began)), ev, nil) {
			if send, ok := a.(swarm.Send); ok {
				peers.Send(ctx, peer.ID(send.To), send.Msg)
			}
		}
	}
	peers = control.New(control.Config{
		Host: m, Card: wire.Card{Zone: m.zone}, MaxStreams: 64, IdleTimeout: 2 * time.Minute, ProgressTimeout: time.Minute,
		Post: step, Go: func(f func()) bool { go f(); return true },
		Receive: func(_ context.Context, from peer.ID, msg swarm.Message) {
			step(swarm.Received{From: swarm.PeerID(from), Msg: msg})
		},
	})
	context.AfterFunc(ctx, peers.Listen(ctx))
}
