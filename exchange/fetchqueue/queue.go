package fetchqueue

import (
	"context"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
)

// maxImages is how many images keep their rank while none of their blobs is in the queue.
const maxImages = 4096

// Queue has the blobs that wait for a place, and those that have one. It is safe for concurrent use.
type Queue struct {
	mu      sync.Mutex // guards the fields below, the lanes and the blobs
	lanes   lanes
	blobs   map[digest.Digest]*blob
	ranks   *lru.Cache[image, uint64]
	last    uint64      // the rank of the latest image
	watcher *time.Timer // runs while blobs wait; else nil
}

// image identifies the layers of one image, or all other blobs of a repository.
type image struct {
	oci.Ref
	id uint32
}

func imageOf(r fetch.Request) image { return image{r.Ref, r.Position.Image} }

// overdue is the rank of an image that has waited for as long as its client can. All others are higher.
const overdue = 0

// New returns an empty queue.
func New() *Queue {
	return &Queue{lanes: newLanes(), blobs: make(map[digest.Digest]*blob), ranks: lrucache.New[image, uint64](maxImages)}
}

// Wait returns when the blob with the given name may be fetched for a request: when it has a place,
// after maxWait, or when ctx ends. All requests for a blob share one place. The caller calls leave
// once, when it no longer needs the blob.
func (q *Queue) Wait(ctx context.Context, name digest.Digest, r fetch.Request, maxWait time.Duration) (leave func()) {
	b := q.join(name, r)
	select {
	case <-b.turn:
	case <-ctx.Done():
	case <-time.After(maxWait):
		q.startOverdue(b, r)
	}
	return func() { q.leave(b) }
}

// startOverdue starts a blob without a free place. The later layers of its image will not wait, or
// the pull would lose that much time again for each of them.
func (q *Queue) startOverdue(b *blob, r fetch.Request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	b.start()
	if r.Position.Number > 0 {
		q.ranks.Add(imageOf(r), overdue)
	}
}

func (q *Queue) join(name digest.Digest, r fetch.Request) *blob {
	q.mu.Lock()
	defer q.mu.Unlock()
	b := q.blobs[name]
	if b == nil {
		b = &blob{name: name, repository: r.Repository, rank: q.rankOf(r), turn: make(chan struct{})}
		q.blobs[name] = b
		q.lanes.of(r).add(b, r.Registry)
	}
	b.clients++
	if b.rank == overdue {
		b.start()
	}
	if b.state == waiting && q.watcher == nil {
		q.watcher = time.AfterFunc(watchInterval, q.watch)
	}
	return b
}

// rankOf returns a number that is lower for the blobs of an image that has come earlier. The caller
// holds q.mu.
func (q *Queue) rankOf(r fetch.Request) uint64 {
	rank, known := q.ranks.Get(imageOf(r))
	if !known {
		q.last++
		rank = q.last
		q.ranks.Add(imageOf(r), rank)
	}
	return rank
}

func (q *Queue) leave(b *blob) {
	q.mu.Lock()
	defer q.mu.Unlock()
	b.clients--
	if b.clients == 0 && q.blobs[b.name] == b {
		q.remove(b)
	}
}

// remove forgets a blob, and gives its place to the next one. The caller holds q.mu.
func (q *Queue) remove(b *blob) {
	delete(q.blobs, b.name)
	b.end()
	b.registry.lane.fill()
}

// Started tells the queue that the fetch of a blob has begun. If that was for a peer or a job, the
// blob's clients stop waiting. received returns how many bytes have come, and must not block.
func (q *Queue) Started(name digest.Digest, received func() int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if b := q.blobs[name]; b != nil {
		b.received = received
		b.start()
	}
}

// Ended tells the queue that the fetch of a blob has ended. That frees its place, so that clients
// that read slowly hold none.
func (q *Queue) Ended(name digest.Digest) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if b := q.blobs[name]; b != nil {
		b.registry.movedAt = time.Now()
		q.remove(b)
	}
}

// Waiting returns how many blobs wait for a place.
func (q *Queue) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.lanes.countWaiting()
}

// watch takes the places of blobs that stand still. It runs again for as long as blobs wait.
func (q *Queue) watch() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.lanes {
		l.dropStalled()
		l.fill()
	}
	if q.lanes.countWaiting() == 0 {
		q.watcher = nil
		return
	}
	q.watcher.Reset(watchInterval)
}
