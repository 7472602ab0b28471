package fetchqueue

import (
	"slices"
	"sort"
	"time"

	"github.com/opencontainers/go-digest"
)

const (
	places      = 32 // for each registry
	imagePlaces = 16 // the most that one image gets of those

	// slowTime is after how long a blob no longer holds back images that have nothing under way.
	slowTime = time.Second
)

// line has the blobs of one registry.
type line struct {
	registry string
	waiting  []*blob     // by the rank of their images, and then in the order of their arrival
	running  []*blob     // the oldest first
	timer    *time.Timer // calls fill while blobs wait
}

// image is the state of an image's layers. Any other blob counts as an image of its own.
type image struct {
	rank    uint64 // lower ranks go first; 0 for a manifest
	running int    // blobs
	overdue bool   // a blob has waited for as long as its client can
}

// blob is a blob that clients have asked for.
type blob struct {
	name    digest.Digest
	line    *line
	image   *image
	clients int
	fetched bool          // between Queue.Started and Queue.Ended
	turn    chan struct{} // closed when the blob stops waiting
	began   time.Time     // zero while it waits
}

func (l *line) add(b *blob) {
	behind := sort.Search(len(l.waiting), func(i int) bool { return l.waiting[i].image.rank > b.image.rank })
	l.waiting = slices.Insert(l.waiting, behind, b)
	if b.image.overdue {
		l.start(b)
	}
	l.fill()
}

// fill starts all blobs that may have a place now.
func (l *line) fill() {
	recent := l.countRecent()
	for i := 0; i < len(l.waiting) && recent < places; {
		b := l.waiting[i]
		hasPlace := len(l.running) < places && b.image.running < imagePlaces
		if !hasPlace && b.image.running > 0 {
			i++
			continue
		}
		l.start(b)
		recent++
	}
	if len(l.waiting) > 0 {
		l.timer.Reset(slowTime / 4)
	}
}

// countRecent counts the running blobs that have begun within slowTime.
func (l *line) countRecent() int {
	since := time.Now().Add(-slowTime)
	return len(l.running) - sort.Search(len(l.running), func(i int) bool { return l.running[i].began.After(since) })
}

// start gives a blob a place if it waits, whether or not one is free.
func (l *line) start(b *blob) {
	if !b.began.IsZero() {
		return
	}
	i := slices.Index(l.waiting, b)
	l.waiting = slices.Delete(l.waiting, i, i+1)
	l.running = append(l.running, b)
	b.image.running++
	b.began = time.Now()
	close(b.turn)
}

// remove takes a blob out of the line, and gives its place to the next one.
func (l *line) remove(b *blob) {
	l.start(b) // so that no client goes on waiting
	i := slices.Index(l.running, b)
	l.running = slices.Delete(l.running, i, i+1)
	b.image.running--
	l.fill()
}
