package whole

import (
	"path"
	"strings"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/control"
)

// partners notes which nodes have exchanged messages of the swarm. It is safe for concurrent use.
type partners struct {
	mu sync.Mutex
	of map[peer.ID]map[peer.ID]bool // nil before begin
}

// begin starts the count.
func (p *partners) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.of = make(map[peer.ID]map[peer.ID]bool)
}

// noteWrite makes two nodes partners, if the protocol is a version of the swarm's.
func (p *partners) noteWrite(protocol string, from, to peer.ID) {
	versions, _ := path.Split(string(control.Protocol))
	if !strings.HasPrefix(protocol, versions) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of != nil {
		p.add(from, to)
		p.add(to, from)
	}
}

func (p *partners) add(id, partner peer.ID) {
	if p.of[id] == nil {
		p.of[id] = make(map[peer.ID]bool)
	}
	p.of[id][partner] = true
}

func (p *partners) count(id peer.ID) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.of[id])
}
