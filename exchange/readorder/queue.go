package readorder

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// sampleInterval is how often the responses of an image are measured.
const sampleInterval = span / 4

// maxRoundTrip is the longest round trip to a registry at which responses are made to wait. A
// response that has waited needs many round trips to get up to speed again, and a rate has to be
// measured over at least two.
const maxRoundTrip = span / 2

// Queues has the responses that are being read, by image. The zero value is ready, and it is safe
// for concurrent use.
type Queues struct {
	mu      sync.Mutex // guards byImage and each queue
	byImage map[image]*queue
}

// image names the blobs whose responses are ordered together. A blob that is not a layer forms a
// group of its own.
type image struct {
	origin swarm.OriginRef
	id     uint32
	blob   digest.Digest
}

// queue is the responses of one image.
type queue struct {
	responses []*Response // the lowest layer first, and within a layer the first piece
	width     width
	isFar     bool          // the registry is further away than maxRoundTrip
	read      atomic.Int64  // bytes, also of responses that have ended
	ended     chan struct{} // is closed and replaced when a response ends
}

// Response is the body of one response. One goroutine uses it.
type Response struct {
	body   io.Reader
	socket *Socket
	fetch  swarm.FetchOrigin
	queues *Queues
	queue  *queue

	resumedUntil time.Time // guarded by Queues.mu
}

func imageOf(f swarm.FetchOrigin) image {
	if f.Layer.Number == 0 {
		return image{blob: f.Digest}
	}
	return image{origin: f.Origin, id: f.Layer.Image}
}

// Add adds the response to a fetch to the queue of its image. The caller reads the result in place
// of body, and calls End.
func (qs *Queues) Add(f swarm.FetchOrigin, body io.Reader, socket *Socket) *Response {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byImage == nil {
		qs.byImage = make(map[image]*queue)
	}
	q := qs.byImage[imageOf(f)]
	if q == nil {
		q = &queue{ended: make(chan struct{})}
		qs.byImage[imageOf(f)] = q
	}
	q.sample() // first measure the time that has passed without this response
	r := &Response{body: body, socket: socket, fetch: f, queues: qs, queue: q}
	q.responses = append(q.responses, r)
	slices.SortStableFunc(q.responses, func(a, b *Response) int {
		return cmp.Or(cmp.Compare(a.fetch.Layer.Number, b.fetch.Layer.Number), cmp.Compare(a.fetch.First, b.fetch.First))
	})
	return r
}

func (r *Response) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	r.queue.read.Add(int64(n))
	return n, err
}

// End lets the next response take the place of this one.
func (r *Response) End() {
	r.queues.mu.Lock()
	defer r.queues.mu.Unlock()
	q := r.queue
	q.responses = slices.DeleteFunc(q.responses, func(other *Response) bool { return other == r })
	close(q.ended)
	q.ended = make(chan struct{})
	if len(q.responses) == 0 {
		delete(r.queues.byImage, imageOf(r.fetch))
	}
}

// Resume carries out swarm.ResumeOrigin.
func (qs *Queues) Resume(fetch uint64) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for _, q := range qs.byImage {
		for _, r := range q.responses {
			if r.fetch.Fetch == fetch {
				r.resumedUntil = time.Now().Add(swarm.MaxLayerWait)
			}
		}
	}
}

// AwaitTurn is called between two pieces. It returns when the next may be read, or ctx has ended. If it
// waits, it posts swarm.OriginDeferred.
func (r *Response) AwaitTurn(ctx context.Context, post func(swarm.Event)) {
	began := time.Now()
	var told time.Time
	mayRead, ended := r.check()
	for !mayRead {
		select {
		case <-ctx.Done():
			return
		case <-ended:
		case <-time.After(sampleInterval):
		}
		mayRead, ended = r.check()
		mayRead = mayRead || time.Since(began) >= swarm.MaxLayerWait
		if mayRead || time.Since(told) >= swarm.ProgressInterval {
			told = time.Now()
			post(swarm.OriginDeferred{Digest: r.fetch.Digest, Fetch: r.fetch.Fetch})
		}
	}
}

func (r *Response) check() (mayRead bool, ended <-chan struct{}) {
	r.queues.mu.Lock()
	defer r.queues.mu.Unlock()
	q := r.queue
	if time.Since(q.width.last.at) >= sampleInterval {
		q.sample()
	}
	mayWait := r.fetch.MayWait && !q.isFar && !time.Now().Before(r.resumedUntil)
	return !mayWait || q.width.allows(q.countBefore(r)), q.ended
}

// countBefore counts the responses before r that take part in the order. With nil, it counts all.
func (q *queue) countBefore(r *Response) (n int) {
	for _, other := range q.responses {
		if other == r {
			break
		}
		if other.fetch.MayWait {
			n++
		}
	}
	return n
}

// sample measures the responses.
func (q *queue) sample() {
	var unread int64
	var roundTrip time.Duration
	for _, r := range q.responses {
		state := r.socket.state()
		unread += state.Unread
		roundTrip = min(cmp.Or(roundTrip, state.LeastRTT), state.LeastRTT)
	}
	q.isFar = roundTrip > maxRoundTrip
	read := q.read.Load()
	q.width.update(sample{at: time.Now(), read: read, arrived: read + unread}, q.countBefore(nil))
}
