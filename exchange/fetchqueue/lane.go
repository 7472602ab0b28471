package fetchqueue

import (
	"slices"
	"sort"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
)

const (
	smallBytes = 1 << 20  // blobs below this size are small
	largeBytes = 64 << 20 // blobs from this size on are large

	// stallTime is how long all blobs of a registry in a lane may stand still and keep their places.
	// Their successors then get only watchInterval each, until something moves again.
	stallTime     = 2 * time.Second
	watchInterval = stallTime / 4
)

// places says how many blobs of a lane are fetched at a time.
type places struct{ all, registry, repository int }

// lanes has the lanes for manifests, and for small, medium and large blobs. Manifests need few
// places because they end at once, and large blobs because each uses several connections.
type lanes [4]*lane

func newLanes() (ls lanes) {
	few, many := places{all: 24, registry: 16, repository: 12}, places{all: 48, registry: 32, repository: 24}
	for i, p := range []places{few, many, many, few} {
		ls[i] = &lane{places: p, registries: make(map[string]*registry)}
	}
	return ls
}

// of returns the lane for a request. A blob of unknown size counts as a medium one.
func (ls lanes) of(r fetch.Request) *lane {
	switch {
	case r.Kind == fetch.Manifest:
		return ls[0]
	case r.Size >= 0 && r.Size < smallBytes:
		return ls[1]
	case r.Size < largeBytes:
		return ls[2]
	}
	return ls[3]
}

func (ls lanes) countWaiting() (n int) {
	for _, l := range ls {
		for _, r := range l.registries {
			n += len(r.waiting)
		}
	}
	return n
}

// lane has the blobs that compete for the same places.
type lane struct {
	places     places
	taken      int                  // may exceed places.all because of blobs that could wait no longer
	registries map[string]*registry // those with a blob that waits or runs
}

// registry has the blobs of one registry in a lane.
type registry struct {
	lane    *lane
	name    string
	waiting []*blob // by rank, and then in the order of their arrival
	running []*blob
	taken   map[string]int // places, by repository

	received int64     // by the running blobs, at the last call of dropStalled
	movedAt  time.Time // when a fetch last ended, or received was seen to change
}

// blob is a blob that clients have asked for.
type blob struct {
	name       digest.Digest
	registry   *registry
	repository string
	rank       uint64
	clients    int
	state      state
	turn       chan struct{} // closed when the blob stops waiting
	received   func() int64  // nil until its fetch has begun
}

type state uint8

const (
	waiting state = iota
	running       // it has a place
	gone          // it has left its lane
)

// add puts a new blob in line, and starts it if there is a place.
func (l *lane) add(b *blob, name string) {
	r := l.registries[name]
	if r == nil {
		r = &registry{lane: l, name: name, taken: make(map[string]int), movedAt: time.Now()}
		l.registries[name] = r
	}
	b.registry = r
	behind := sort.Search(len(r.waiting), func(i int) bool { return r.waiting[i].rank > b.rank })
	r.waiting = slices.Insert(r.waiting, behind, b)
	l.fill()
}

// fill gives away all free places. The registry that has the fewest gets the next one.
func (l *lane) fill() {
	for l.taken < l.places.all {
		var next *blob
		for _, r := range l.registries {
			b := r.next()
			if b != nil && (next == nil || len(r.running) < len(next.registry.running)) {
				next = b
			}
		}
		if next == nil {
			return
		}
		next.start()
	}
}

// next returns the first blob that the shares of the registry and its repositories allow, or nil.
func (r *registry) next() *blob {
	if len(r.running) >= r.lane.places.registry {
		return nil
	}
	for _, b := range r.waiting {
		if r.taken[b.repository] < r.lane.places.repository {
			return b
		}
	}
	return nil
}

// dropStalled takes the places of each registry whose blobs have stood still for stallTime. It does
// not judge single blobs, because on a thin link they take turns and pause for longer than that.
func (l *lane) dropStalled() {
	for _, r := range l.registries {
		var received int64
		for _, b := range r.running {
			if b.received != nil {
				received += b.received()
			}
		}
		if received != r.received {
			r.received = received
			r.movedAt = time.Now()
		}
		if time.Since(r.movedAt) < stallTime {
			continue
		}
		r.received = 0
		for len(r.running) > 0 {
			r.running[0].end()
		}
	}
}

// start gives a waiting blob a place, whether or not one is free.
func (b *blob) start() {
	if b.state != waiting {
		return
	}
	r := b.registry
	b.stopWaiting()
	b.state = running
	r.running = append(r.running, b)
	r.taken[b.repository]++
	r.lane.taken++
}

func (b *blob) stopWaiting() {
	b.registry.waiting = without(b.registry.waiting, b)
	close(b.turn)
}

// end takes a blob out of its lane.
func (b *blob) end() {
	r := b.registry
	switch b.state {
	case gone:
		return
	case waiting:
		b.stopWaiting()
	case running:
		r.running = without(r.running, b)
		r.lane.taken--
		r.taken[b.repository]--
		if r.taken[b.repository] == 0 {
			delete(r.taken, b.repository)
		}
	}
	b.state = gone
	if len(r.waiting)+len(r.running) == 0 {
		delete(r.lane.registries, r.name)
	}
}

func without(blobs []*blob, b *blob) []*blob {
	i := slices.Index(blobs, b)
	return slices.Delete(blobs, i, i+1)
}
