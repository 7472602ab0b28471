package node

import (
	"cmp"
	"context"
	"errors"
)

// base has the parts that are quick to make. They answer probes, and serve clients from the
// registries while the rest of the node may take long: the disk is slow, or a cloud does not tell
// the zone.
type base struct {
	*process

	closers   *closers
	later     lateParts
	readiness *readiness
	search    *meshSearch

	identity  *identity
	listeners *listeners
	upstream  *upstream
	front     *front
	servers   *servers
}

// openParts makes the parts of a node. After an error nothing is left open. If ctx ends before all
// are made, it lets clients finish their pulls and returns errStopped.
func openParts(ctx context.Context, p *process) (*node, error) {
	opened := new(closers)
	b, err := openBase(p, opened)
	if err != nil {
		return nil, errors.Join(err, opened.close(), p.closeSockets())
	}
	type result struct {
		node *node
		err  error
	}
	rest := make(chan result, 1)
	go func() {
		n, err := openRest(b)
		if err != nil {
			err = errors.Join(err, b.close())
		}
		rest <- result{n, err}
	}()
	select {
	case r := <-rest:
		if r.err == nil {
			r.node.takeOver()
		}
		return r.node, r.err
	case <-ctx.Done():
		go func() {
			if r := <-rest; r.err == nil {
				_ = r.node.close()
			}
		}()
		return nil, cmp.Or(b.abandonStart(context.WithoutCancel(ctx)), errStopped)
	}
}

// openBase makes the parts that are quick to make. The admin API answers probes from then on.
func openBase(p *process, c *closers) (*base, error) {
	cfg, later, ready, search := &p.cfg, newLateParts(), newReadiness(), newMeshSearch()
	id, err := openIdentity(cfg, p.started)
	if err != nil {
		return nil, err
	}
	l, err := listen(cfg, p.sockets, c)
	if err != nil {
		return nil, err
	}
	up, err := openUpstream(cfg, p.limits, l.mirror.Addr(), seedTunnel{later.mesh, search}, c)
	if err != nil {
		return nil, err
	}
	f, err := openFront(p, id, up, ownPorts{l, cfg.P2P.Addrs, later.mesh}, c)
	if err != nil {
		return nil, err
	}
	s, err := openServers(p, l, f, ready, later.api, c)
	if err != nil {
		return nil, err
	}
	return &base{
		process: p, closers: c, later: later, readiness: ready, search: search,
		identity: id, listeners: l, upstream: up, front: f, servers: s,
	}, nil
}

// openRest makes the parts that may take long. The base serves clients meanwhile.
func openRest(b *base) (*node, error) {
	p, cfg, c := b.process, &b.cfg, b.closers
	zone := findZone(cfg, p.inferredZone)
	restarter := newRestarter(cfg, zone, &p.restartTimes, b.front.conns)
	disk, err := openDisk(cfg, c)
	if err != nil {
		return nil, err
	}
	mesh, err := openMesh(p, b.identity, b.listeners.data, zone, restarter.changeZone, meshCallbacks{b.later.mesh, b.later.exchange}, c)
	if err != nil {
		return nil, err
	}
	traces := openTraces(cfg, mesh, c)
	tagsFile, savedTags := openTagsFile(cfg)
	files := openFileService(b.front.configs, disk, mesh, b.search, savedTags, c)
	blobs, err := openBlobs(p, b.identity, b.listeners.data, b.upstream, disk, mesh, files.files, traces, b.later.mirror, c)
	if err != nil {
		return nil, err
	}
	serveTunnel(cfg, b.upstream, mesh, c)
	images := openImageService(cfg, b.front.configs.mirror, b.upstream, disk, mesh, b.search, files.hub, blobs, traces, savedTags, b.later.keeper, c)
	preheat, err := openPreheatService(cfg, b.listeners.mirror.Addr(), b.upstream, disk, mesh, b.search, files, blobs, images)
	if err != nil {
		return nil, err
	}
	twins := newTwins(cfg, b.identity, mesh, restarter)
	api := openAPI(b, restarter, disk, mesh, files, blobs, images, preheat, twins)
	return &node{
		base: b, restarter: restarter, disk: disk, mesh: mesh, traces: traces, tagsFile: tagsFile,
		files: files, blobs: blobs, images: images, preheat: preheat, twins: twins, api: api,
	}, nil
}

// takeOver makes the complete node answer clients, and hands its parts to those that were made
// before them.
func (n *node) takeOver() {
	n.front.use(n.files.hub, n.files.gateway, n.images.mirror, n.traces)
	n.later.mesh.set(n.mesh)
	n.later.exchange.set(n.blobs.exchange)
	n.later.mirror.set(n.images.mirror)
	n.later.keeper.set(n.preheat.keeper)
	n.later.api.set(n.api)
}

// abandonStart stops a node that is not complete. Clients have DrainTimeout to finish their pulls.
func (b *base) abandonStart(ctx context.Context) error {
	b.stopping()
	ctx, cancel := context.WithTimeout(ctx, b.cfg.DrainTimeout)
	defer cancel()
	finishPulls(ctx, b.front.mirror)
	return b.servers.drain(ctx)
}

// stopping tells the admin API and systemd that the node ends. Clients that wait for it are not served
// any more.
func (b *base) stopping() {
	b.servers.neverServeClients()
	b.readiness.setNotReady("stopping")
	notifySystemd(systemdStopping)
}

// close closes all parts that have been made, and then the listening sockets.
func (b *base) close() error { return errors.Join(b.closers.close(), b.closeSockets()) }
