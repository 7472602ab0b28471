package preheat

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
)

// maxPeers is how many other nodes work for all jobs of a node at once. Each needs a connection, and
// together they stay below the default of --max-peers.
const maxPeers = 3 * maxActive

// peerLimit lets orders go to at most maxPeers nodes at once. Orders to the same node share a
// connection, and count once. The zero value is ready, and may be used concurrently.
type peerLimit struct {
	mu     sync.Mutex // guards the fields below
	orders map[peer.ID]int
	freed  chan struct{} // closed and replaced when a node has no orders left
}

// wait waits until an order may go to a node. Unless it fails, the caller calls release afterwards.
func (l *peerLimit) wait(ctx context.Context, id peer.ID) error {
	for {
		ok, freed := l.try(id)
		if ok {
			return nil
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (l *peerLimit) try(id peer.ID) (ok bool, freed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.orders == nil {
		l.orders, l.freed = make(map[peer.ID]int), make(chan struct{})
	}
	if l.orders[id] == 0 && len(l.orders) >= maxPeers {
		return false, l.freed
	}
	l.orders[id]++
	return true, nil
}

func (l *peerLimit) release(id peer.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.orders[id]--; l.orders[id] == 0 {
		delete(l.orders, id)
		close(l.freed)
		l.freed = make(chan struct{})
	}
}
