package tunnel

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// minIdleTime is how long a connection has to be idle before another may take its place.
const minIdleTime = 2 * time.Second

// connSet holds the connections that a seed carries. It is safe for concurrent use.
type connSet struct {
	mu  sync.Mutex // guards all
	all []*trackedConn
}

// trackedConn is one connection, with the time of its last use.
type trackedConn struct {
	host   peer.ID
	end    func()
	opened time.Time
	used   atomic.Int64 // nanoseconds from opened to the last bytes
}

func (c *trackedConn) idle() time.Duration {
	return time.Since(c.opened) - time.Duration(c.used.Load())
}

// add notes a connection of a host. end closes it.
func (cs *connSet) add(host peer.ID, end func()) *trackedConn {
	c := &trackedConn{host: host, end: end, opened: time.Now()}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.all = append(cs.all, c)
	return c
}

func (cs *connSet) remove(c *trackedConn) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.all = slices.DeleteFunc(cs.all, func(other *trackedConn) bool { return other == c })
}

// makeRoom frees a place for a host by closing the connection that has been idle longest. It closes
// none if the host has used up its own share, or if under half of the places hold open connections.
func (cs *connSet) makeRoom(host peer.ID) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	own, idlest, longest := 0, -1, minIdleTime
	for i, c := range cs.all {
		if c.host == host {
			own++
		}
		if idle := c.idle(); idle >= longest {
			idlest, longest = i, idle
		}
	}
	if idlest >= 0 && own < maxHostConns && len(cs.all) >= maxConns/2 {
		cs.all[idlest].end()
		cs.all = slices.Delete(cs.all, idlest, idlest+1)
	}
}

// noting is a writer that notes when a connection is used.
type noting struct {
	to   io.Writer
	conn *trackedConn
}

func (n noting) Write(p []byte) (int, error) {
	n.conn.used.Store(int64(time.Since(n.conn.opened)))
	return n.to.Write(p)
}
