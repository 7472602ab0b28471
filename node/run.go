package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/mirror"
)

// part is a task of the node, such as gossip or a server, that runs until its context ends. If it
// returns an error, the node stops.
type part struct {
	name string // for errors
	run  func(context.Context) error
}

// stage is a group of parts that stop together.
type stage struct {
	ctx    context.Context
	cancel context.CancelFunc
	fail   context.CancelCauseFunc // called if a part fails
	parts  errgroup.Group
}

func newStage(ctx context.Context, fail context.CancelCauseFunc) *stage {
	s := &stage{fail: fail}
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

func (s *stage) start(parts ...part) {
	for _, p := range parts {
		s.parts.Go(func() error {
			err := p.run(s.ctx)
			if err != nil {
				err = fmt.Errorf("%s: %w", p.name, err)
				s.fail(err)
			}
			return err
		})
	}
}

// stop ends all parts of the stage, waits for them, and returns the first error.
func (s *stage) stop() error {
	s.cancel()
	return s.parts.Wait()
}

// runOnce serves until ctx is done, a part fails, or the node has to restart in another zone. Then
// it stops in this order:
//
//  1. The node reports that it is not ready, to systemd too, and removes peer.addr.
//  2. Mirror and proxy take no new pulls and finish the running ones, and seeds finish their
//     copies, within DrainTimeout.
//  3. The mesh parts end: gossip says goodbye, and the node stops looking for members.
//  4. The exchange ends its transfers, then the admin server closes.
//  5. close closes everything.
func (n *node) runOnce(ctx context.Context) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	n.stop = stop

	// The stages do not end with ctx, because they have to outlive the running client requests.
	background := context.WithoutCancel(ctx)
	failed, fail := context.WithCancelCause(background)
	defer fail(nil)
	context.AfterFunc(failed, stop)
	exchange, mesh, servers := newStage(background, fail), newStage(background, fail), newStage(background, fail)
	address := newStage(running, fail) // ends before the clients' requests do
	exchange.start(n.exchangeParts()...)
	mesh.start(n.meshParts()...)
	if n.preheatServer != nil {
		n.serve("preheat address", n.preheatServer, n.preheatListener)
	}
	servers.start(part{"server", n.awaitServers})

	if !n.zoneKnown() { // clients wait, up to patience, because the search may lead to a restart
		select {
		case <-n.meshSearched:
		case <-running.Done():
		}
	}
	var errs []error
	if running.Err() == nil {
		mesh.start(part{"tags file", n.saveTags})
		mesh.start(part{"tag records", n.announceTags})
		n.serveClients()
		addr, err := n.writeAddrFile()
		if err != nil {
			errs = append(errs, err)
			stop()
		}
		address.start(part{"address file", func(ctx context.Context) error { return n.keepAddrFile(ctx, addr, addrPoll) }})
		n.notReady("connecting to the mesh")
		if awaitMesh(running, n.meshSearched, n.topology.Joining) {
			n.becomeReady(addr)
		}
		<-running.Done()
	}

	if n.restarting.Load() {
		n.notReady("restarting")
	} else {
		n.stopping()
	}
	errs = append(errs, address.stop(), n.drain(failed, n.mirror), mesh.stop(), exchange.stop(), n.closeServers(), servers.stop(), n.close())
	log.Infow("stopped", "peer", n.host.ID())
	return errors.Join(errs...)
}

// exchangeParts returns the parts that stop last.
func (n *node) exchangeParts() []part {
	parts := []part{
		{"store", n.store.Run},
		{"exchange", n.exchange.Run},
		{"history", n.runHistory},
		{"pulls file", n.savePulls},
	}
	if n.storage != nil {
		parts = append(parts, part{"seed storage", n.storage.Run})
	}
	if n.hostImages != nil {
		parts = append(parts, part{"containerd's images", n.hostImages.Run})
	}
	if n.runtime != nil {
		parts = append(parts, part{"container runtime", n.runtime.Run})
	}
	return parts
}

// meshParts returns the parts that stop when all client requests are finished.
func (n *node) meshParts() []part {
	return []part{
		{"mesh key", func(ctx context.Context) error { return n.meshKeys.Run(ctx, n.host) }},
		{"revocations", func(ctx context.Context) error { return n.gate.Run(ctx, n.host, n.topology.RemoveMember) }},
		{"allow list", n.watchAllowList},
		{"topology", n.topology.Run},
		{"gossip", n.gossip.Run},
		{"dht", n.dht.Run},
		{"bootstrap", n.bootstrap.Run},
		{"own addresses", n.watchAddrs},
		{"reach", n.reachWatch.Run},
		{"peers file", n.savePeers},
		{"lost hosts", n.api.Watch.Run},
		{"registry check", n.reads.Run},
		{"preheat", n.preheat.Run},
		{"kept images", n.keeper.Run},
		{"mesh search", n.searchMesh},
		{"zone source", n.retryZoneSource},
		{"zone change", n.restartWhenIdle},
		{"identity check", n.watchTwins},
	}
}

// closeServers closes all servers at once, and waits until they have ended.
func (n *node) closeServers() error {
	n.clientsServed.Do(func() {}) // those that have not begun never will
	now, cancel := context.WithCancel(context.Background())
	cancel()
	errs := []error{n.mirrorServer.Close(), n.proxy.Shutdown(now), n.adminServer.Close()}
	for _, s := range []*http.Server{n.preheatServer, n.metricsServer, n.modelsServer} {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	_ = n.servers.Wait() // awaitServers returns the error
	return errors.Join(errs...)
}

// drain waits until clients have finished the pulls that have begun, and the proxy its requests, for
// at most DrainTimeout. If a part of the node has failed, it does not wait but closes their
// connections.
// Before a restart the mirror refuses no request: new connections wait in the listen queue.
func (n *node) drain(failed context.Context, m *mirror.Mirror) error {
	ctx, cancel := context.WithTimeout(failed, n.cfg.DrainTimeout)
	defer cancel()
	if !n.restarting.Load() {
		m.Drain()
		m.Finish(ctx)
	}
	var tunnels errgroup.Group
	tunnels.Go(func() error { return n.proxy.Shutdown(ctx) })
	if n.modelsServer != nil {
		tunnels.Go(func() error { return shutdown(ctx, n.modelsServer) })
	}
	err := errors.Join(shutdown(ctx, n.mirrorServer), tunnels.Wait())
	n.handOver(ctx)
	return err
}

// shutdown waits until a server has answered its requests. When ctx ends, it closes the connections.
func shutdown(ctx context.Context, s *http.Server) error {
	if s.Shutdown(ctx) != nil {
		return s.Close()
	}
	return nil
}
