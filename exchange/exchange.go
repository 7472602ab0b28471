package exchange

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/crypto/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/control"
	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/semaphore"
)

var log = logging.Logger("meshd/exchange")

// Exchange brings blobs into the store, and serves them to local readers and to peers.
type Exchange struct {
	cfg       Config
	host      host.Host
	self      peer.ID
	store     *store.Store
	origin    Origin    // nil: this node reads no registry
	providers Providers // nil: holders are found by gossip alone
	gossip    Gossip    // nil: there is none
	notary    notary

	loop      eventLoop      // runs the policy core
	workers   workers        // all other goroutines
	pulls     pulls          // blobs on their way
	transfers transfers      // running requests to peers and the origin
	peers     *control.Peers // who they are, and messages to and from them
	port      *dataport.Port // pieces to and from them
	newMember chan struct{}  // signals that there may be another one; capacity 1

	quarantine quarantine          // peers that the core avoids
	evidence   heldEvidence        // against peers that it does not avoid yet
	speeds     peerSpeeds          // of peers that send pieces
	uploads    uploads             // requests of peers that wait for the core's decision
	searches   *semaphore.Weighted // searches for providers
	prefetches prefetches          // blobs that clients are expected to open
	disk       diskHealth          // whether the store takes blobs
	newBlobs   newBlobs            // that the DHT has yet to hear of

	wholeOnly *lru.Cache[peer.ID, time.Time] // peers that sent wrong blocks, and when (arrival.go)
	throttled *lru.Cache[string, time.Time]  // registries that have refused a seed, and when it said so

	// Blobs that are read from the registry first, and since when (mirrors.go).
	provedWrong, wantedWithoutMirror *lru.Cache[digest.Digest, time.Time]
	mirrorFaults                     *lru.Cache[string, mirrorFaults] // by registry

	compared    *lru.Cache[digest.Digest, int64] // partial blobs, and their bytes at that time (compare.go)
	comparisons *semaphore.Weighted

	readInRanges *lru.Cache[digest.Digest, swarm.Bitmap] // pieces that clients have asked for (leftovers.go)

	lost atomic.Pointer[lostPeer] // (waits.go)

	buffers  *buffers            // memory for pieces on their way from the network to the disk
	windows  *semaphore.Weighted // bytes left of Config.StreamBytes (window.go)
	waiting  atomic.Int64        // open handles of blobs that are on their way
	counters counters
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
	wholeOnly, err := lru.New[peer.ID, time.Time](maxWholeOnly)
	if err != nil {
		return nil, err
	}
	x = &Exchange{
		cfg: cfg, host: h, self: self, store: st, origin: o, providers: p, gossip: g,
		notary:    notary{key: key, id: swarm.PeerID(self)},
		loop:      newEventLoop(swarm.New(cfg.Swarm, rand.Uint64())),
		pulls:     newPulls(),
		newMember: make(chan struct{}, 1),
		searches:  semaphore.NewWeighted(maxSearches),
		disk:      diskHealth{store: st},
		wholeOnly: wholeOnly,
		throttled: lrucache.New[string, time.Time](maxThrottled),
		buffers:   &buffers{limit: bufferBytes},
		windows:   semaphore.NewWeighted(cfg.StreamBytes),

		provedWrong:         lrucache.New[digest.Digest, time.Time](maxMirrorNotes),
		wantedWithoutMirror: lrucache.New[digest.Digest, time.Time](maxMirrorNotes),
		mirrorFaults:        lrucache.New[string, mirrorFaults](maxMirrorNotes),
		compared:            lrucache.New[digest.Digest, int64](maxCompared),
		readInRanges:        lrucache.New[digest.Digest, swarm.Bitmap](maxRangeCounts),
		comparisons:         semaphore.NewWeighted(maxComparisons),
	}
	x.pulls.traces = cfg.Traces
	x.peers = control.New(control.Config{
		Host: h, Card: card, MaxStreams: 2 * cfg.MaxPeers, IdleTimeout: idleTimeout, ProgressTimeout: progressTimeout,
		Post: x.postOfPeer, Receive: x.receive, Go: x.workers.start, Unanswered: x.unanswered,
		Fetching: func(d digest.Digest) bool { return x.pulls.get(d) != nil },
	})
	x.port, err = dataport.New(dataport.Config{
		Host: h, Key: key, Transport: cfg.Transport, Plaintext: cfg.Plaintext,
		MaxConns: cfg.MaxPeers, MaxUploads: cfg.MaxUploads, Upload: cfg.Limits.Upload, ProgressTimeout: progressTimeout,
		Allowed: x.allowed, Addr: x.peers.DataAddr, Routes: cfg.Network, Download: cfg.Limits.Download,
	}, x.servePiece)
	if err != nil {
		return nil, fmt.Errorf("exchange: data port: %w", err)
	}
	return x, nil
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
	x.runLoop(ctx)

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
		x.introduceBlob(m.Digest)
		x.compareWith(ctx, from, m)
	case swarm.Join:
		x.introduceBlob(m.Digest)
	case swarm.Claim:
		x.introduceBlob(m.Digest)
	case swarm.AskSeed:
		x.introduceBlob(m.Digest)
		x.tellThrottled(ctx, from, m)
	case swarm.Throttled:
		x.noteThrottled(m)
	case swarm.Insist:
		x.introduceBlob(m.Digest)
	case swarm.Refuse:
		if p := x.pulls.get(m.Digest); p != nil && m.Kind != swarm.OriginNearer {
			p.origins.refusedBy(from, m)
		}
	}
	x.noteMirrorFlag(m)
	x.post(swarm.Received{From: swarm.PeerID(from), Msg: m})
}

// introduceBlob tells the core what the store has of a blob: all, a part or nothing. It is called before
// the core gets a peer's message about the blob. The core may have forgotten the blob, and it hears of an
// eviction only when the files are deleted.
func (x *Exchange) introduceBlob(d digest.Digest) {
	if x.pulls.get(d) != nil {
		return
	}
	info, err := x.store.Stat(d)
	if err != nil {
		x.post(swarm.Dropped{Digest: d})
		return
	}
	if !info.Complete {
		x.introducePartial(d, -1)
		return
	}
	l := swarm.LayoutOf(info.Size)
	if info.PieceSize == l.PieceSize {
		x.post(swarm.Held{Digest: d, Size: info.Size, Have: swarm.FullBitmap(l.Pieces())})
	}
}
