package dataport

import (
	"container/list"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// maxStrangers limits the connections whose other end has not yet proved that it is a member.
	// The limit is a quarter of all connections if that is more. The other end has headerTimeout
	// for the proof.
	maxStrangers = 256
	// maxConnsOfPeer is how many connections one peer may have to this node. It is twice what a
	// node opens, because connections from before the peer's restart may still be open.
	maxConnsOfPeer = 2 * maxPeerConns
)

// connLimits limits how many accepted connections there are: in total, of each peer, and of
// strangers, which have not proved yet that they are members. When there are too many, the oldest
// stranger from the busiest address is disconnected, so that a flood of silent connections only
// displaces itself. When all connections belong to members, new ones wait in the listen queue.
type connLimits struct {
	most, mostStrangers int

	mu        sync.Mutex
	changed   sync.Cond       // a member's connection has ended, or closed was set
	members   int             // connections of members
	ofPeer    map[peer.ID]int // connections of each member
	strangers list.List       // *conn, the oldest first
	fromAddr  map[netip.Addr]int
	closed    bool
}

func newConnLimits(most int) *connLimits {
	l := &connLimits{most: most, mostStrangers: min(max(maxStrangers, most/4), most), ofPeer: make(map[peer.ID]int), fromAddr: make(map[netip.Addr]int)}
	l.changed.L = &l.mu
	return l
}

// add counts an accepted connection as a stranger's. If all connections belong to members, add
// first waits until one of those ends. After close, it closes the connection and returns nil.
func (l *connLimits) add(accepted net.Conn) *conn {
	c := &conn{socket: newSocket(accepted), limits: l, addr: sourceOf(accepted)}
	l.mu.Lock()
	for l.members >= l.most && !l.closed {
		l.changed.Wait()
	}
	if l.closed {
		l.mu.Unlock()
		_ = accepted.Close()
		return nil
	}
	c.stranger = l.strangers.PushBack(c)
	l.fromAddr[c.addr]++
	var victim *conn
	if n := l.strangers.Len(); n > l.mostStrangers || l.members+n > l.most {
		victim = l.evict()
	}
	l.mu.Unlock()
	if victim != nil {
		_ = victim.Conn.Close() // its reader fails and closes the conn
	}
	return c
}

// close makes all calls of add return nil.
func (l *connLimits) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.changed.Broadcast()
}

// evict chooses the connection that has to make room: that of the oldest stranger from the address
// with the most strangers. It stops counting the connection and returns it. The caller holds l.mu.
func (l *connLimits) evict() *conn {
	var victim *conn
	for e := l.strangers.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*conn); victim == nil || l.fromAddr[c.addr] > l.fromAddr[victim.addr] {
			victim = c
		}
	}
	l.removeStranger(victim)
	return victim
}

// removeStranger stops counting a connection as a stranger's. The caller holds l.mu.
func (l *connLimits) removeStranger(c *conn) {
	l.strangers.Remove(c.stranger)
	c.stranger = nil
	if l.fromAddr[c.addr]--; l.fromAddr[c.addr] == 0 {
		delete(l.fromAddr, c.addr)
	}
}

// authenticated is called when a member has proved its identity on a connection. The connection
// then counts as that member's, and no longer as a stranger's. It may be called again for the same
// member. It fails if the connection is another member's, or was evicted, or if the member has too
// many connections.
func (l *connLimits) authenticated(c *conn, id peer.ID) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case c.stranger == nil && c.member == "":
		return errClosed
	case c.member == id:
		return nil
	case c.member != "":
		return fmt.Errorf("connection belongs to %s", c.member)
	case l.ofPeer[id] >= maxConnsOfPeer:
		return fmt.Errorf("%s has %d connections already", id, maxConnsOfPeer)
	}
	l.removeStranger(c)
	c.member = id
	l.members++
	l.ofPeer[id]++
	return nil
}

// remove stops counting a connection. It is called once for each connection, when that is closed.
func (l *connLimits) remove(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case c.stranger != nil:
		l.removeStranger(c)
	case c.member != "":
		if l.ofPeer[c.member]--; l.ofPeer[c.member] == 0 {
			delete(l.ofPeer, c.member)
		}
		c.member = ""
		l.members--
		l.changed.Broadcast()
	}
}

// memberOf returns the peer that has proved its identity on a connection, "" if none has.
func (l *connLimits) memberOf(c *conn) peer.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return c.member
}

// sourceOf returns the address by which strangers are counted. For IPv6 it is the /64 network,
// since a host can use any number of addresses in it.
func sourceOf(c net.Conn) netip.Addr {
	tcp, ok := c.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	a := tcp.AddrPort().Addr().Unmap()
	if a.Is6() {
		if p, err := a.WithZone("").Prefix(64); err == nil {
			return p.Addr()
		}
	}
	return a
}
