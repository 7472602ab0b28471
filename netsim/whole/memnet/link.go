package memnet

import (
	"slices"
	"time"
)

// Link carries bytes in one direction, for all paths that have it.
type Link struct {
	network *Network
	rate    float64       // in bytes a second
	freeAt  time.Duration // when it has sent all that is queued
	blocks  int           // calls of Block that are in effect
}

// NewLink returns a link with a rate in bytes a second.
func (n *Network) NewLink(rate float64) *Link { return &Link{network: n, rate: rate} }

// Scale multiplies the link's rate by a factor, until undo is called.
func (l *Link) Scale(factor float64) (undo func()) {
	l.change(func() { l.rate *= factor })
	return func() { l.change(func() { l.rate /= factor }) }
}

// Block makes the link drop all packets, until undo is called.
func (l *Link) Block() (undo func()) {
	l.change(func() { l.blocks++ })
	return func() { l.change(func() { l.blocks-- }) }
}

func (l *Link) change(f func()) {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	f()
}

// Path is the way from one host to another. The zero value is that within a host.
type Path struct {
	RTT   time.Duration
	Links []*Link
}

func (p Path) isBlocked() bool {
	return slices.ContainsFunc(p.Links, func(l *Link) bool { return l.blocks > 0 })
}

// enqueue queues bytes at all links of the path, and returns when the last link has sent them.
func (p Path) enqueue(now time.Duration, bytes int) (sent time.Duration) {
	sent = now
	for _, l := range p.Links {
		l.freeAt = max(l.freeAt, now) + time.Duration(float64(bytes)/l.rate*float64(time.Second))
		sent = max(sent, l.freeAt)
	}
	return sent
}
