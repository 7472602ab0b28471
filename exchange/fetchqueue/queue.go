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

// maxImages is how many images are remembered between the requests for their layers.
const maxImages = 4096

// Queue has the blobs that wait for a place, and those that have one. It is safe for concurrent use.
type Queue struct {
	mu       sync.Mutex       // guards the fields below, and all lines, images and blobs
	lines    map[string]*line // of the registries with a blob that waits or runs
	blobs    map[digest.Digest]*blob
	images   *lru.Cache[imageKey, *image]
	lastRank uint64
}

type imageKey struct {
	oci.Ref
	id uint32 // as in fetch.Position
}

// New returns an empty queue.
func New() *Queue {
	return &Queue{lines: make(map[string]*line), blobs: make(map[digest.Digest]*blob), images: lrucache.New[imageKey, *image](maxImages)}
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
		q.startOverdue(b)
	}
	return func() { q.leave(b) }
}

func (q *Queue) join(name digest.Digest, r fetch.Request) *blob {
	q.mu.Lock()
	defer q.mu.Unlock()
	b := q.blobs[name]
	if b == nil {
		b = &blob{name: name, line: q.lineOf(r.Registry), image: q.imageOf(r), turn: make(chan struct{})}
		q.blobs[name] = b
		b.line.add(b)
	}
	b.clients++
	return b
}

// lineOf returns the line of a registry, which may be new. The caller holds q.mu.
func (q *Queue) lineOf(registry string) *line {
	l := q.lines[registry]
	if l == nil {
		l = &line{registry: registry}
		l.timer = time.AfterFunc(slowTime, func() {
			q.mu.Lock()
			defer q.mu.Unlock()
			l.fill()
		})
		q.lines[registry] = l
	}
	return l
}

// imageOf returns the image of a request's blob, which may be new. The caller holds q.mu.
func (q *Queue) imageOf(r fetch.Request) *image {
	if r.Kind == fetch.Manifest {
		return &image{}
	}
	q.lastRank++
	fresh := &image{rank: q.lastRank}
	if r.Position.Number == 0 {
		return fresh
	}
	known, ok, _ := q.images.PeekOrAdd(imageKey{r.Ref, r.Position.Image}, fresh)
	if ok {
		return known
	}
	return fresh
}

// startOverdue starts a blob without a free place. The later layers of its image will not wait, or
// the pull would lose that much time again for each of them.
func (q *Queue) startOverdue(b *blob) {
	q.mu.Lock()
	defer q.mu.Unlock()
	b.image.overdue = true
	b.line.start(b)
}

func (q *Queue) leave(b *blob) {
	q.mu.Lock()
	defer q.mu.Unlock()
	b.clients--
	if b.clients == 0 && !b.fetched && q.blobs[b.name] == b {
		q.remove(b)
	}
}

// remove forgets a blob. The caller holds q.mu.
func (q *Queue) remove(b *blob) {
	delete(q.blobs, b.name)
	l := b.line
	l.remove(b)
	if len(l.waiting)+len(l.running) == 0 {
		l.timer.Stop()
		delete(q.lines, l.registry)
	}
}

// Started tells the queue that the fetch of a blob has begun. If that was for a peer or a job, the
// blob's clients stop waiting. A fetch goes on for a while after its clients have left, so the blob
// keeps its place until Ended.
func (q *Queue) Started(name digest.Digest) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if b := q.blobs[name]; b != nil {
		b.fetched = true
		b.line.start(b)
	}
}

// Ended tells the queue that the fetch of a blob has ended. That frees its place, so that clients
// that read slowly hold none.
func (q *Queue) Ended(name digest.Digest) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if b := q.blobs[name]; b != nil {
		q.remove(b)
	}
}

// Waiting returns how many blobs wait for a place.
func (q *Queue) Waiting() (n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.lines {
		n += len(l.waiting)
	}
	return n
}
