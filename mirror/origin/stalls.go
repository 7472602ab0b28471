package origin

import (
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
)

const (
	maxIdle   = 2 * time.Minute  // longest wait for the next byte of a body
	stallTime = 10 * time.Minute // how long a stall is remembered
)

// stalls remembers which registries have stopped in the middle of a body. A new request usually
// helps. But a registry may pause in every response, for example while a virus scanner checks it.
// Then each further request needs a longer timeout than the one before, or none would ever finish.
// It is safe for concurrent use.
type stalls struct {
	mu    sync.Mutex                // held to add a stall
	known *lru.Cache[string, stall] // by registry
}

type stall struct {
	at   time.Time
	idle time.Duration // how long requests that begin after at wait for the next byte
}

// patience returns how long a request to a registry waits for the next byte: usual, or longer if
// other requests have stalled.
func (s *stalls) patience(registry string, usual time.Duration) time.Duration {
	if k, ok := s.known.Get(registry); ok && time.Since(k.at) < stallTime {
		return k.idle
	}
	return usual
}

// add records that a request, sent at the time begun, got no byte for the time idle.
func (s *stalls) add(registry string, begun time.Time, idle time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k, ok := s.known.Get(registry); ok && begun.Before(k.at) {
		return // others stalled at the same time
	}
	s.known.Add(registry, stall{at: time.Now(), idle: min(2*idle, max(idle, maxIdle))})
}
