package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/dht"
	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/proxy"
	"github.com/meshd-project/meshd/node/api"
	"github.com/meshd-project/meshd/node/bootstrap"
	"github.com/meshd-project/meshd/node/clientmetrics"
	"github.com/meshd-project/meshd/node/doctor"
	"github.com/meshd-project/meshd/node/evidence"
	"github.com/meshd-project/meshd/node/files"
	"github.com/meshd-project/meshd/node/history"
	"github.com/meshd-project/meshd/node/hostimages"
	"github.com/meshd-project/meshd/node/p2p"
	"github.com/meshd-project/meshd/node/reach"
	"github.com/meshd-project/meshd/node/tags"
	"github.com/meshd-project/meshd/node/topology"
	"github.com/meshd-project/meshd/node/trust"
	"github.com/meshd-project/meshd/node/zonesource"
	"github.com/meshd-project/meshd/seed/copies"
	"github.com/meshd-project/meshd/seed/keep"
	"github.com/meshd-project/meshd/seed/notify"
	"github.com/meshd-project/meshd/seed/origin"
	"github.com/meshd-project/meshd/seed/preheat"
	"github.com/meshd-project/meshd/seed/route"
	"github.com/meshd-project/meshd/seed/storage"
	"github.com/meshd-project/meshd/seed/unpack"
)

var log = logging.Logger("meshd/node")

// process is what a node keeps when it restarts itself in another zone.
type process struct {
	cfg     Config
	started time.Time
	limits  *pace.Limits
	members *atomic.Pointer[topology.Map] // those of the running node
	history *history.History
	pulled  *history.Pulls // by clients on this host
	clients *clientmetrics.Metrics
	sockets map[string]sockets.Socket // by flag
	// inferredZone is the zone for which the node restarts, "" before the first restart. The zone
	// file has it too, unless the disk is full.
	inferredZone string

	zoneRetry       time.Duration
	idlePoll        time.Duration // between two checks whether the node is idle
	maxRestartDelay time.Duration
}

// node has the parts of a running node. openParts sets all fields, and closes complete when it has.
// Later only the atomic fields change, and those whose comment says so.
type node struct {
	*process

	key      crypto.PrivKey
	copied   bool // the key was made on another machine
	twins    *twins
	meshKeys *p2p.Keyring
	gate     *trust.Gate
	allowed  *renewed.Value[[]peer.ID] // the allow list, nil without --allow-peers
	evidence *evidence.Dir
	ca       *proxy.CA
	zone     zonesource.Zone

	// The mesh.
	addrs        *p2p.AddrFilter
	ownAddrs     *p2p.OwnAddrs
	host         host.Host
	topology     *topology.Map
	seeds        seedTable // changes with the topology
	gossip       *gossip.Gossip
	dht          *dht.DHT
	identifier   *p2p.Identifier
	reach        *reach.Reach
	reachWatch   *reach.Watch
	bootstrap    *bootstrap.Bootstrapper
	settingSelf  sync.Mutex    // keeps an older description of this node from overtaking a newer one
	meshSearched chan struct{} // closed when the node has found the mesh, or has looked for it long enough
	search       *searchWait   // for clients
	passedOn     atomic.Int64  // bytes that clients have got straight from registries

	// Blobs, and where they come from.
	store   *store.Store
	storage *storage.Tier  // nil without --seed-storage
	proxies *route.Proxies // for requests to registries and file servers, never for those to nodes
	origin  *origin.Client
	reads   *doctor.Reads // nil unless the node is a seed
	files   *files.Files

	filesConfig   files.Config
	directGateway http.Handler // serves clients until the node is complete, as does directHub
	directHub     http.Handler

	exchange *exchange.Exchange
	copies   *copies.Host

	hostImages *hostimages.Sharer // nil without --containerd-content

	manifestNames manifestNames
	traces        *tracing.Tracer // nil without a collector

	// Services for clients and operators.
	port           *port // passes each client to one of the next four
	tags           *tags.Tags
	registryMirror *mirror.Mirror // serves clients until the node is complete
	mirror         *mirror.Mirror
	lateClock      *lateClock // for the times of saved tags
	proxy          *proxy.Proxy
	gateway        *gateway.Handler
	hub            *hub.Hub
	preheat        *preheat.Manager
	keeper         *keep.Keeper
	runtime        *unpack.Runtime // nil without --runtime-socket
	notifier       *notify.Notifier
	api            *api.API

	mirrorListener, adminListener, dataListener net.Listener
	preheatListener                             net.Listener // nil without --preheat-addr
	metricsListener                             net.Listener // nil without --metrics-addr
	modelsListener                              net.Listener // nil without --models-addr

	mirrorServer, adminServer *http.Server
	preheatServer             *http.Server       // nil without --preheat-addr
	metricsServer             *http.Server       // nil without --metrics-addr
	modelsServer              *http.Server       // nil without --models-addr
	mirrorConns               *sockets.ConnLimit // connections to the mirror's port
	servers                   *errgroup.Group    // all that answer requests
	serving                   context.Context    // ends when one of them has failed, or all have ended
	clientsServed             sync.Once
	complete                  chan struct{} // closed when all fields are set

	notReadyReason atomic.Pointer[string] // nil while the node is ready

	// The restart in another zone, see restart.go.
	nextZone   atomic.Pointer[string] // the zone to restart in
	newStart   chan struct{}          // capacity 1; gets a value when the node has to restart
	restarting atomic.Bool            // runOnce returns for a restart
	stop       context.CancelFunc     // ends runOnce, which sets it

	closers []func() error // in the order in which the parts were made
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
// The order of the start is in openParts, the order of the stop in runOnce. If ctx ends during the
// start, Run does not wait for a slow disk: the process may end at once, else the parts close when all
// are made.
func Run(ctx context.Context, cfg Config) error {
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
		if err = n.runOnce(ctx); err != nil && n.restarting.CompareAndSwap(true, false) {
			return errors.Join(err, n.closeSockets())
		}
		if err != nil || !n.restarting.Load() {
			return err
		}
		if next := n.newZone(); next != "" {
			n.inferredZone = next
		}
		n, err = openParts(ctx, n.process)
	}
	return err
}

// build makes a node with all its parts and opens its listeners. The node serves nobody until run
// is called. After an error nothing is left open.
func build(ctx context.Context, cfg Config) (*node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	for _, doubt := range Doubts(cfg) {
		log.Warn(doubt)
	}
	if down, up, origin := cfg.Exchange.DownloadLimit, cfg.Exchange.UploadLimit, cfg.Origin.Limit; down+up+origin > 0 {
		log.Infow("rate limits", "download", down.Both(), "upload", up.Both(), "origin", origin.Both())
	}
	return openParts(ctx, newProcess(cfg))
}

func newProcess(cfg Config) *process {
	traffic, members := new(history.History), new(atomic.Pointer[topology.Map])
	hostName := func(id peer.ID) string { return members.Load().Name(id) }
	return &process{
		cfg: cfg, started: time.Now(), sockets: make(map[string]sockets.Socket),
		limits:  pace.NewLimits(int64(cfg.Exchange.DownloadLimit), int64(cfg.Exchange.UploadLimit), int64(cfg.Origin.Limit)),
		members: members,
		history: traffic, pulled: history.NewPulls(&traffic.Totals, hostName), clients: clientmetrics.New(),
		idlePoll: idlePoll, maxRestartDelay: maxRestartDelay, zoneRetry: zoneRetry,
	}
}

// openParts makes the parts of a node, in such an order that each part needs only earlier ones. If ctx
// ends before all are made, it lets clients finish their pulls and returns errStopped.
func openParts(ctx context.Context, p *process) (*node, error) {
	n := &node{
		process: p, complete: make(chan struct{}), meshSearched: make(chan struct{}), newStart: make(chan struct{}, 1), twins: newTwins(),
		port: &port{pulled: p.pulled, metrics: p.clients}, mirrorConns: sockets.NewConnLimit(maxMirrorConns), manifestNames: newManifestNames(),
	}
	n.servers, n.serving = errgroup.WithContext(context.Background())
	n.search = newSearchWait(n.meshSearched)
	n.notReady("starting")
	n.onClose(n.closeSockets)
	if err := n.open(n.openDataDir, n.openTrust, n.listen, n.openOrigin, n.openRegistryMirror, n.openProxy, n.openDirectFiles, n.openServers); err != nil {
		return nil, err
	}
	// What follows may take long. Clients are served meanwhile.
	opened := make(chan error, 1)
	go func() {
		opened <- n.open(n.findZone, n.openStore, n.openBucket, n.openHost, n.openMesh, n.openTraces, n.openFiles, n.openExchange,
			n.openCopies, n.openTunnel, n.openHostImages, n.openMirror, n.openPreheat, n.openPreheatServer, n.openAPI)
	}()
	select {
	case err := <-opened:
		if err != nil {
			return nil, err
		}
	case <-ctx.Done():
		go func() {
			if <-opened == nil {
				_ = n.close()
			}
		}()
		n.stopping()
		return nil, cmp.Or(n.drain(context.WithoutCancel(ctx), n.registryMirror), errStopped)
	}
	n.port.use(n.clientKinds(n.hub, n.gateway, n.mirror), n.traces)
	close(n.complete)
	return n, nil
}

// open makes some parts. After an error it closes all.
func (n *node) open(parts ...func() error) error {
	for _, open := range parts {
		if err := open(); err != nil {
			return errors.Join(err, n.close())
		}
	}
	return nil
}

// onClose registers a function that close calls.
func (n *node) onClose(f func() error) { n.closers = append(n.closers, f) }

// close closes all parts in the reverse order of their making.
func (n *node) close() error {
	var errs []error
	for i := len(n.closers) - 1; i >= 0; i-- {
		errs = append(errs, n.closers[i]())
	}
	n.closers = nil
	return errors.Join(errs...)
}

// path returns the path of a file in the data dir.
func (n *node) path(name string) string { return filepath.Join(n.cfg.DataDir, name) }
