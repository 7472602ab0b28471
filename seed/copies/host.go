package copies

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"io"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	// gatherTime is how long a host waits for more blobs before it sends an offer.
	gatherTime = 50 * time.Millisecond
	// repeatTime is how long a blob is not offered again. Each offer counts as a use on the seed,
	// which evicts what was used least recently.
	repeatTime = time.Minute
	// maxQueued is how many blobs may wait for one seed, and how many offers are remembered.
	maxQueued = 4096
	// retryTime is how long a host waits before it repeats offers that no seed has taken. The host
	// gives up on a blob when seeds have declined it maxDeclines times.
	retryTime   = 10 * time.Second
	maxDeclines = 3
)

// Host offers blobs to the seeds of its zone. It is safe for concurrent use.
type Host struct {
	host    host.Host
	seeds   func(protocol.ID) []peer.ID
	life    context.Context // ends with Close
	end     context.CancelFunc
	offered *lru.Cache[offer, time.Time]
	missed  *lru.Cache[Blob, int] // how often each was declined
	retries sync.WaitGroup

	mu     sync.Mutex         // guards queues and their blobs
	queues map[peer.ID]*queue // each has a goroutine, which removes it when it is empty
}

type offer struct {
	seed peer.ID
	blob Blob
}

// queue has the blobs that wait for one seed.
type queue struct {
	blobs []Blob
	done  chan struct{}
}

// NewHost returns a Host. seeds returns the seeds of its zone that may get offers with a protocol,
// without waiting.
func NewHost(h host.Host, seeds func(protocol.ID) []peer.ID) *Host {
	life, end := context.WithCancel(context.Background())
	offers := &Host{
		missed: lrucache.New[Blob, int](maxQueued),
		host:   h, seeds: seeds, life: life, end: end,
		offered: lrucache.New[offer, time.Time](maxQueued), queues: make(map[peer.ID]*queue),
	}
	offers.retries.Go(offers.retry)
	return offers
}

// Offer asks a seed to keep a blob that is whole on this host. It does not wait.
func (h *Host) Offer(b Blob) {
	seeds := h.seedsFor(b)
	if len(seeds) == 0 {
		h.missed.ContainsOrAdd(b, 0)
	}
	for _, seed := range seeds {
		h.enqueue(offer{seed, b})
	}
}

// retry repeats the offers that have not reached a seed, or that it has declined, until Close.
func (h *Host) retry() {
	for sleep.For(h.life, retryTime) {
		taken := map[bool]bool{false: len(h.seeds(Protocol)) > 0, true: len(h.seeds(PrivateProtocol)) > 0}
		for _, b := range h.missed.Keys() {
			if taken[b.Private] {
				h.Offer(b)
			}
		}
	}
}

// noteMiss notes that a seed has not taken a blob. declined is false if the offer has not reached it.
func (h *Host) noteMiss(o offer, declined bool) {
	h.offered.Remove(o)
	declines, _ := h.missed.Peek(o.blob)
	if declined {
		declines++
	}
	if h.missed.Add(o.blob, declines); declines >= maxDeclines {
		h.missed.Remove(o.blob)
	}
}

// seedsFor returns the seeds that should keep a blob. All hosts of a zone choose the same.
func (h *Host) seedsFor(b Blob) []peer.ID {
	seeds := h.seeds(protocolFor(b))
	if b.Manifest || len(seeds) == 0 {
		return seeds
	}
	rank := func(id peer.ID) string {
		sum := sha256.Sum256([]byte(b.Ref.String() + "\x00" + string(id)))
		return string(sum[:])
	}
	return []peer.ID{slices.MinFunc(seeds, func(a, b peer.ID) int { return cmp.Compare(rank(a), rank(b)) })}
}

func protocolFor(blobs ...Blob) protocol.ID {
	if slices.ContainsFunc(blobs, func(b Blob) bool { return b.Private }) {
		return PrivateProtocol
	}
	return Protocol
}

func (h *Host) enqueue(o offer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at, ok := h.offered.Get(o); ok && time.Since(at) < repeatTime || !o.blob.valid() || h.life.Err() != nil {
		return
	}
	q := h.queues[o.seed]
	if q == nil {
		q = &queue{done: make(chan struct{})}
		h.queues[o.seed] = q
		go h.sendAll(o.seed)
	}
	if len(q.blobs) < maxQueued {
		q.blobs = append(q.blobs, o.blob)
		h.offered.Add(o, time.Now())
	}
}

// sendAll sends offers to a seed, one at a time, until its queue is empty.
func (h *Host) sendAll(seed peer.ID) {
	sleep.For(h.life, gatherTime)
	for blobs := h.next(seed); blobs != nil; blobs = h.next(seed) {
		kept, err := h.send(seed, blobs)
		if err != nil {
			log.Debugw("seed did not take an offer of blobs", "peer", seed, "err", err)
		}
		for i, b := range blobs {
			if i >= len(kept) || !kept[i] {
				h.noteMiss(offer{seed, b}, err == nil)
			} else {
				h.missed.Remove(b)
			}
		}
	}
}

// next takes the blobs for one offer from a seed's queue. If there are none, it removes the queue.
func (h *Host) next(seed peer.ID) (blobs []Blob) {
	h.mu.Lock()
	defer h.mu.Unlock()
	q := h.queues[seed]
	n := min(len(q.blobs), maxBatch)
	if n == 0 || h.life.Err() != nil {
		delete(h.queues, seed)
		close(q.done)
		return nil
	}
	blobs, q.blobs = q.blobs[:n], q.blobs[n:]
	return blobs
}

func (h *Host) send(seed peer.ID, blobs []Blob) (kept []bool, err error) {
	ctx, cancel := context.WithTimeout(h.life, offerTimeout)
	defer cancel()
	err = ask.Peer(ctx, h.host, seed, protocolFor(blobs...), func(s io.ReadWriter) error {
		if err := json.NewEncoder(s).Encode(blobs); err != nil {
			return err
		}
		return json.NewDecoder(io.LimitReader(s, maxMessage)).Decode(&kept)
	})
	return kept, err
}

// Flush waits until the seeds have dealt with all offers so far, or until ctx ends.
func (h *Host) Flush(ctx context.Context) {
	var all []chan struct{}
	h.mu.Lock()
	for _, q := range h.queues {
		all = append(all, q.done)
	}
	h.mu.Unlock()
	for _, done := range all {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// Close drops all offers, and waits until their goroutines have ended.
func (h *Host) Close() error {
	h.end()
	h.retries.Wait()
	h.Flush(context.Background())
	return nil
}
