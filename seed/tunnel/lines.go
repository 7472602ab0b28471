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

// lines are the connections that a seed carries. It is safe for concurrent use.
type lines struct {
	mu  sync.Mutex // guards all
	all []*line
}

// line is one connection.
type line struct {
	host   peer.ID
	end    func()
	opened time.Time
	used   atomic.Int64 // nanoseconds from opened to the last bytes
}

func (l *line) idle() time.Duration { return time.Since(l.opened) - time.Duration(l.used.Load()) }

// add notes a connection of a host. end closes it.
func (ls *lines) add(host peer.ID, end func()) *line {
	l := &line{host: host, end: end, opened: time.Now()}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.all = append(ls.all, l)
	return l
}

func (ls *lines) remove(l *line) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.all = slices.DeleteFunc(ls.all, func(other *line) bool { return other == l })
}

// makeRoom frees a place for a host by closing the connection that has been idle longest. It closes
// none if the host has used up its own share, or if under half of the places hold open connections.
func (ls *lines) makeRoom(host peer.ID) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	own, idlest, longest := 0, -1, minIdleTime
	for i, l := range ls.all {
		if l.host == host {
			own++
		}
		if idle := l.idle(); idle >= longest {
			idlest, longest = i, idle
		}
	}
	if idlest >= 0 && own < maxHostConns && len(ls.all) >= maxConns/2 {
		ls.all[idlest].end()
		ls.all = slices.Delete(ls.all, idlest, idlest+1)
	}
}

// noting is a writer that notes when a line is used.
type noting struct {
	to   io.Writer
	line *line
}

func (n noting) Write(p []byte) (int, error) {
	n.line.used.Store(int64(time.Since(n.line.opened)))
	return n.to.Write(p)
}
