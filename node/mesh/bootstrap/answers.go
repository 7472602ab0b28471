package bootstrap

import (
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// answers remembers which node has answered at each address. The zero value is empty. It may be
// used concurrently.
type answers struct {
	mu     sync.Mutex // guards byAddr
	byAddr map[string]answer
}

// answer is the last result of contacting an address.
type answer struct {
	id      peer.ID // the node that answered last; "" if none has
	at      time.Time
	foreign bool // the last try found a node with another mesh key, or one that this node refuses
}

func (as *answers) of(addr multiaddr.Multiaddr) answer {
	as.mu.Lock()
	defer as.mu.Unlock()
	return as.byAddr[addr.String()]
}

// noteID notes that a node has just answered at an address.
func (as *answers) noteID(addr multiaddr.Multiaddr, id peer.ID) {
	as.update(addr, func(a *answer) { a.id, a.at = id, time.Now() })
}

// noteTry notes how an attempt to connect to an address has ended.
func (as *answers) noteTry(addr multiaddr.Multiaddr, err error) {
	as.update(addr, func(a *answer) { a.foreign = errors.Is(err, p2p.ErrOtherKey) || errors.Is(err, errRefused) })
}

func (as *answers) update(addr multiaddr.Multiaddr, change func(*answer)) {
	as.mu.Lock()
	defer as.mu.Unlock()
	if as.byAddr == nil {
		as.byAddr = make(map[string]answer)
	}
	a := as.byAddr[addr.String()]
	change(&a)
	as.byAddr[addr.String()] = a
}
