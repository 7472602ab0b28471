package p2p

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	maxStrangers = 64
	strangerAge  = time.Minute // longer than a lonely node waits between two tries
	// strangerTries is how often a host has to connect with another key before it counts. A node
	// does that within seconds, but a port scan does not.
	strangerTries = 3
)

// strangers remembers who connects with another mesh key, so that an operator can find a host with the
// wrong key from those with the right one. The zero value is empty.
type strangers struct {
	mu   sync.Mutex
	seen map[netip.Addr]stranger
}

type stranger struct {
	tries int
	last  time.Time
}

// note remembers a connection with another key.
func (s *strangers) note(from net.Addr, now time.Time) {
	tcp, direct := from.(*net.TCPAddr)
	if !direct {
		return
	}
	ip := tcp.AddrPort().Addr().Unmap()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(now)
	if _, known := s.seen[ip]; !known && len(s.seen) >= maxStrangers {
		return
	}
	if s.seen == nil {
		s.seen = make(map[netip.Addr]stranger)
	}
	s.seen[ip] = stranger{s.seen[ip].tries + 1, now}
}

// admit forgets an address from which somebody has connected with the mesh key.
func (s *strangers) admit(from net.Addr) {
	tcp, _ := from.(*net.TCPAddr)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.seen, tcp.AddrPort().Addr().Unmap())
}

// clear forgets all strangers, because they were judged by this node's previous key.
func (s *strangers) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.seen)
}

// list returns the addresses of those that came often enough, sorted.
func (s *strangers) list(now time.Time) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(now)
	var out []string
	for _, ip := range slices.SortedFunc(maps.Keys(s.seen), netip.Addr.Compare) {
		if s.seen[ip].tries >= strangerTries {
			out = append(out, ip.String())
		}
	}
	return out
}

// forget removes those that came last longer than strangerAge ago. mu is held.
func (s *strangers) forget(now time.Time) {
	maps.DeleteFunc(s.seen, func(_ netip.Addr, x stranger) bool { return now.Sub(x.last) > strangerAge })
}
