package exchange

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/crypto/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"github.com/meshd-project/meshd/exchange/control"
	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/lrucache"
)

var log = logging.Logger("meshd/exchange")

// Exchange brings blobs into the store, and serves them to local readers and to peers.
type Exchange struct {
	cfg       Config
	host      host.Host
	self      peer.ID
	store     *store.Store
	providers Providers // nil: holders are found by gossip alone
	gossip    Gossip    // nil: there is none

	inbox
	loop      eventLoop      // runs the policy core
	workers   workers        // all other goroutines
	pulls     pulls          // blobs on their way
	transfers transfers      // running requests to peers and the origin
	peers     *control.Peers // who they are, and messages to and from them
	port      *dataport.Port // pieces to and from them
	newMember chan struct{}  // signals that a member may have been added; capacity 1

	// These parts move pieces. None of them knows the Exchange.
	storage     *storage
	downloads   *downloads
	uploads     *uploads
	originReads *originReads

	quarantine    quarantine          // peers that the core avoids
	evidence      heldEvidence        // against peers that it does not avoid yet
	searches      *semaphore.Weighted // searches for providers
	prefetches    prefetches          // blobs that clients are expected to open
	newBlobs      newBlobs            // that the DHT has yet to hear of
	mirrors       *mirrorNotes        // blobs that are read from the registry first
	confirmations singleflight.Group  // see confirmPublic
	visibility    *visibility
	throttled     recent[string] // registries that have rate limited a seed

	// compared has the partial blobs that were compared with a verified copy, and how many bytes
	// each had then (compare.go).
	compared    *lru.Cache[digest.Digest, int64]
	comparisons *semaphore.Weighted

	rangeLogs   *rangeLogs
	lateOrigins sync.Map // has each registry that is late with repeated bytes (reread.go)

	readInRanges *lru.Cache[digest.Digest, swarm.Bitmap] // pieces that clients have asked for (leftovers.go)

	lost atomic.Pointer[lostPeer] // the member that was lost last (waits.go)

	watchedAsks *semaphore.Weighted // limits the requests of hosts that a seed watches (limitedseed.go)

	buffers  *buffers     // memory for pieces on their way from the network to the disk
	waiting  atomic.Int64 // open handles of blobs that are on their way
	counters counters
}

// intake is what both downloads and originReads need to bring pieces in.
type intake struct {
	inbox
	pulls     *pulls
	transfers *transfers
	storage   *storage
	buffers   *buffers
	limits    *pace.Limits
	counters  *counters
}

// New returns an Exchange that does nothing until Run. o, p and g may be nil. Without o, this node
// reads no registry. Without p and g, it looks for holders of a blob only among the peers that it
// knows already. The transport is closed by Run, or by New if it fails.
func New(cfg Config, h host.Host, st *store.Store, o Origin, p Providers, g Gossip) (x *Exchange, err error) {
	defer func() {
		if err != nil {
			_ = cfg.Transport.Close()
		}
	}()
	cfg = cfg.withDefaults()
	self, key := h.ID(), h.Peerstore().PrivKey(h.ID())
	if key == nil || key.Type() != pb.KeyType_Ed25519 {
		return nil, errors.New("exchange: the host's identity must be Ed25519: attestations are verified with the key in the peer id")
	}
	cfg.Swarm.Self, cfg.Swarm.Zone, cfg.Swarm.Seed = swarm.PeerID(self), cfg.Zone, cfg.Seed
	card := wire.Card{Zone: cfg.Zone, Seed: cfg.Seed}
	if a, ok := cfg.Transport.Addr().(*net.TCPAddr); ok {
		card.DataPort = uint16(a.Port)
	}
	x = &Exchange{
		cfg: cfg, host: h, self: self, store: st, providers: p, gossip: g,
		inbox:        inbox{events: make(chan swarm.Event, inboxSize), ended: make(chan struct{})},
		loop:         eventLoop{start: time.Now(), core: swarm.New(cfg.Swarm, rand.Uint64())},
		pulls:        newPulls(),
		newMember:    make(chan struct{}, 1),
		quarantine:   quarantine{admit: cfg.Admit},
		searches:     semaphore.NewWeighted(maxSearches),
		throttled:    newRecent[string](maxThrottled, throttledTime),
		watchedAsks:  semaphore.NewWeighted(maxWatchedAsks),
		buffers:      &buffers{limit: bufferBytes},
		compared:     lrucache.New[digest.Digest, int64](maxCompared),
		readInRanges: lrucache.New[digest.Digest, swarm.Bitmap](maxRangeCounts),
		comparisons:  semaphore.NewWeighted(maxComparisons),
	}
	x.rangeLogs = lrucache.New[digest.Digest, *rangeLog](maxRangeLogs)
	x.pulls.traces = cfg.Traces
	x.transfers = transfers{workers: &x.workers, byKey: make(map[any]transfer)}
	x.mirrors = newMirrorNotes(cfg, &x.pulls)
	x.visibility = newVisibility(st, &x.pulls)
	x.peers = control.New(control.Config{
		Host: h, Card: card, MaxStreams: 2 * cfg.MaxPeers, IdleTimeout: idleTimeout, ProgressTimeout: progressTimeout,
		Post: x.postOfPeer, Receive: x.receive, Go: x.workers.start, Unanswered: x.unanswered,
		Names:    func(id digest.Digest) digest.Digest { return x.storage.nameOf(id) },
		Fetching: func(d digest.Digest) bool { return x.pulls.get(d) != nil },
	})
	x.port, err = dataport.New(dataport.Config{
		Host: h, Key: key, Transport: cfg.Transport, Plaintext: cfg.Plaintext,
		MaxConns: cfg.MaxPeers, MaxUploads: cfg.MaxUploads, Upload: cfg.Limits.Upload, ProgressTimeout: progressTimeout,
		Allowed: x.quarantine.allowed, Addr: x.peers.DataAddr, Routes: cfg.Network, Download: cfg.Limits.Download,
	}, func(r *dataport.Request) { x.uploads.servePiece(r) })
	if err != nil {
		return nil, fmt.Errorf("exchange: data port: %w", err)
	}
	x.connectParts(o, notary{key: key, id: swarm.PeerID(self)})
	return x, nil
}

// connectParts makes the parts that move pieces, and gives each what it needs.
func (x *Exchange) connectParts(o Origin, n notary) {
	cfg := x.cfg
	x.storage = &storage{
		inbox: x.inbox, store: x.store, pulls: &x.pulls, workers: &x.workers, counters: &x.counters, mirrors: x.mirrors,
		disk:      diskHealth{store: x.store},
		windows:   semaphore.NewWeighted(cfg.StreamBytes),
		wholeOnly: newRecent[peer.ID](maxWholeOnly, wholeTime),
	}
	in := intake{
		inbox: x.inbox, pulls: &x.pulls, transfers: &x.transfers, storage: x.storage,
		buffers: x.buffers, limits: cfg.Limits, counters: &x.counters,
	}
	x.downloads = &downloads{intake: in, self: x.self, peers: x.peers, port: x.port, quarantine: &x.quarantine, mayTake: x.mayTakePieces}
	x.uploads = &uploads{inbox: x.inbox, storage: x.storage, pulls: &x.pulls, peers: x.peers, notary: n, traces: cfg.Traces}
	x.originReads = &originReads{
		intake: in, origin: o, notary: n, mirrors: x.mirrors, visibility: x.visibility, rangeLogs: x.rangeLogs,
		seed: cfg.Seed, logins: cfg.SeedLogins, tunnelled: cfg.Tunnelled, headBlob: cfg.HeadBlob,
	}
}

// Run serves peers and drives the core until ctx ends, and returns when everything that it started
// has ended. It fails if the data port does. It may be called once.
func (x *Exchange) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	x.store.OnEvict(func(d digest.Digest) { x.post(swarm.Dropped{Digest: d}) })
	stopStreams, stopPort := x.peers.Listen(ctx), x.port.Attend()
	stopHashes := ask.Serve(x.host, hashesProtocol, maxComparisons, compareTimeout, x.sendHashes)
	x.workers.start(func() { x.reannounceStored(ctx) })
	x.workers.start(func() { x.keepOpen(ctx) })

	served := make(chan error, 1)
	go func() {
		err := x.port.Serve()
		cancel()
		served <- err
	}()
	detachBudget := x.cfg.Limits.Zone.Attach(func(e swarm.CreditUsed) { x.post(e) })
	x.runLoop(ctx)

	detachBudget()
	stopStreams()
	stopPort()
	stopHashes()
	x.workers.stop()
	x.peers.Close()
	for _, p := range x.pulls.stop() {
		x.endPull(p, ErrClosed)
	}
	_ = x.port.Close()
	err := <-served
	x.workers.wait()
	x.port.CloseIdle()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("exchange: data port: %w", err)
}

// SetMember adds or updates a node of the mesh. dataAddr is ip:port of its data port, "" if that is not
// known. SetMember may be repeated at any time.
func (x *Exchange) SetMember(m swarm.Member, dataAddr string) {
	x.peers.SetMember(m, dataAddr)
	select {
	case x.newMember <- struct{}{}:
	default:
	}
}

// RemoveMember drops a node that has left the mesh.
func (x *Exchange) RemoveMember(id peer.ID) { x.peers.RemoveMember(id) }

// Clock returns how far the clock of a connected member is ahead of this node's, exact to about a
// second.
func (x *Exchange) Clock(ctx context.Context, id peer.ID) (ahead time.Duration, err error) {
	return x.port.Clock(ctx, id)
}

// receive passes a peer's message to the core. If the message is about a blob on disk here, the
// core is told first that this node has the blob.
func (x *Exchange) receive(ctx context.Context, from peer.ID, m swarm.Message) {
	switch m := m.(type) {
	case swarm.Hello:
		x.storage.introduceBlob(m.Digest)
		x.compareWith(ctx, from, m)
	case swarm.Join:
		x.storage.introduceBlob(m.Digest)
	case swarm.Claim:
		x.storage.introduceBlob(m.Digest)
	case swarm.AskSeed:
		x.storage.introduceBlob(m.Digest)
		x.tellThrottled(ctx, from, m)
		x.confirmForPeer(ctx, m)
	case swarm.Throttled:
		x.noteThrottled(ctx, from, m)
	case swarm.Insist:
		x.storage.introduceBlob(m.Digest)
	case swarm.Refuse:
		if p := x.pulls.get(m.Digest); p != nil && m.Kind != swarm.OriginNearer && m.Kind != swarm.OriginAskerNearer {
			p.origins.refusedBy(from, m)
		}
	}
	x.mirrors.noteFlag(m)
	x.visibility.noteFlag(m)
	x.post(swarm.Received{From: swarm.PeerID(from), Msg: m})
}
