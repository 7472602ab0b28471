package exchange

import (
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// speedWindow is how much of a peer's recent sending time its speed is averaged over.
	speedWindow = 30 * time.Second
	// speedAge is the age at which a speed is forgotten if it was not measured again.
	speedAge = time.Hour
)

// peerSpeeds measures how fast peers send pieces, so that an operator can find a slow node.
type peerSpeeds struct {
	mu    sync.Mutex
	peers map[peer.ID]*peerSpeed
}

type peerSpeed struct {
	bytes   float64       // that came within busy
	busy    time.Duration // in which the peer was sending something
	sending int           // pieces on their way now
	since   time.Time     // the time up to which busy has been counted
}

// begin notes that a peer begins to send a piece.
func (s *peerSpeeds) begin(id peer.ID, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peers[id]
	if p == nil {
		if s.peers == nil {
			s.peers = make(map[peer.ID]*peerSpeed)
		}
		s.forgetOld(now)
		p = &peerSpeed{}
		s.peers[id] = p
	}
	p.pass(now)
	p.sending++
}

// end notes that a piece, or the part of it that came, is here. It has to follow begin.
func (s *peerSpeeds) end(id peer.ID, bytes int64, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peers[id]
	p.pass(now)
	p.sending--
	p.bytes += float64(bytes)
	if p.busy > speedWindow { // older measurements count less and less
		p.bytes, p.busy = p.bytes/2, p.busy/2
	}
}

// pass counts the time since the last call as busy if the peer was sending.
func (p *peerSpeed) pass(now time.Time) {
	if p.sending > 0 {
		p.busy += now.Sub(p.since)
	}
	p.since = now
}

// list returns the speed of each peer that has sent something lately, in bytes a second.
func (s *peerSpeeds) list(now time.Time) map[peer.ID]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetOld(now)
	out := make(map[peer.ID]int64)
	for id, p := range s.peers {
		if p.bytes > 0 {
			out[id] = int64(p.bytes / max(p.busy, time.Millisecond).Seconds())
		}
	}
	return out
}

// forgetOld removes peers that have sent nothing for speedAge. The caller holds s.mu.
func (s *peerSpeeds) forgetOld(now time.Time) {
	maps.DeleteFunc(s.peers, func(_ peer.ID, p *peerSpeed) bool { return p.sending == 0 && now.Sub(p.since) > speedAge })
}

// PeerSpeeds returns how fast peers have sent pieces to this node within the last hour, in bytes a
// second. Pieces that were still arriving at the peer do not count, because they may have waited for
// somebody else.
func (x *Exchange) PeerSpeeds() map[peer.ID]int64 { return x.downloads.speeds.list(time.Now()) }
