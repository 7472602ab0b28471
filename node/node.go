package node

import (
	"context"
	"errors"

	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/mirror/origin/logins"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/systemd"
)

// node is a complete node: its base, and the parts that may take long to make. No field changes
// after openRest has returned it.
type node struct {
	*base

	restarter *restarter
	disk      *disk
	mesh      *mesh
	traces    *tracing.Tracer // nil without a collector
	blobs     *blobs
	names     *nameService
	preheat   *preheatService
	twins     *twins
	logins    *logins.Turns
	api       *api.API
}

// Run runs a node until ctx is done, lets running client requests finish, and returns nil. An
// error says why the node could not start or which part failed. While the node serves
// clients and peers, DataDir/peer.addr holds its dialable address. /readyz answers with 200 once the
// node has also joined the mesh, if there is one. Pulls work from the first second on (start.go).
//
// A node without --zone and --zone-from infers its zone. If that differs from the zone it is in,
// the node restarts within this process once nothing is being pulled; clients that connect
// meanwhile wait in the listen queue.
//
// The order of the start is in openParts, and the order of the stop in runOnce. If ctx ends during
// the start, Run does not wait for a slow disk. The process may then end at once. If it goes on,
// the parts are closed once all are made.
func Run(ctx context.Context, cfg config.Config) error {
	n, err := build(ctx, cfg)
	if err == nil {
		err = n.run(ctx)
	}
	if errors.Is(err, errStopped) {
		return nil
	}
	return err
}

// errStopped means that the context ended while the parts of the node were being made.
var errStopped = errors.New("stopped during the start")

// run calls runOnce, and builds and runs the node again each time that it has to restart.
func (n *node) run(ctx context.Context) (err error) {
	for err == nil {
		if err = n.runOnce(ctx); !n.restarter.begun() {
			return err
		}
		if err != nil {
			return errors.Join(err, n.closeSockets())
		}
		if next := n.restarter.newZone(); next != "" {
			n.inferredZone = next
		}
		n, err = openParts(ctx, n.process)
	}
	return err
}

// build makes a node with all its parts and opens its listeners. The node serves nobody until run
// is called. After an error nothing is left open.
func build(ctx context.Context, cfg config.Config) (*node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	for _, warning := range Warnings(cfg) {
		log.Warn(warning)
	}
	if down, up, origin := cfg.Exchange.DownloadLimit, cfg.Exchange.UploadLimit, cfg.Origin.Limit; down+up+origin > 0 {
		log.Infow("rate limits", "download", down.Both(), "upload", up.Both(), "origin", origin.Both())
	}
	p := newProcess(cfg)
	store, err := systemd.OpenStore()
	if err != nil {
		log.Warnw("cannot store sockets in systemd, a restart may fail running pulls", "err", err)
	}
	p.fdStore = store
	return openParts(ctx, p)
}

// close closes all parts. It leaves the listening sockets open if the node is about to restart on
// them.
func (n *node) close() error {
	if n.restarter.begun() {
		return n.closers.close()
	}
	return n.base.close()
}
