package mirror

import (
	"strconv"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

// partGrants remembers which parts of a repository, such as files, a source has given to each
// caller. It is bounded and safe for concurrent use.
type partGrants struct {
	hasher hasher
	known  *lru.Cache[hash, partGrant]
	// Each caller has a serial number, which is in the keys of its grants. Without the number, all
	// of them are gone.
	serials    *lru.Cache[hash, uint64]
	lastSerial atomic.Uint64
}

// partGrant records that the source has given a part to a caller.
type partGrant struct {
	at         time.Time // when the source was asked
	outageOnly bool      // it counts only while the source does not answer
}

func newPartGrants(h hasher, size int) *partGrants {
	return &partGrants{hasher: h, known: lrucache.New[hash, partGrant](size), serials: lrucache.New[hash, uint64](size)}
}

func (p *partGrants) callerKey(c caller) hash {
	return p.hasher.sum(c.auth, c.ref.Registry, c.ref.Repository)
}

func (p *partGrants) key(serial uint64, part string) hash {
	return p.hasher.sum(strconv.FormatUint(serial, 10), part)
}

func (p *partGrants) add(c caller, part string, g partGrant) {
	serial := p.lastSerial.Add(1)
	if old, ok, _ := p.serials.PeekOrAdd(p.callerKey(c), serial); ok {
		serial = old
	}
	p.known.Add(p.key(serial, part), g)
}

// get returns the caller's grant for a part. Its time is zero if there is none.
func (p *partGrants) get(c caller, part string) (g partGrant) {
	if serial, ok := p.serials.Get(p.callerKey(c)); ok {
		g, _ = p.known.Get(p.key(serial, part))
	}
	return g
}

// removeAll removes all grants of a caller.
func (p *partGrants) removeAll(c caller) { p.serials.Remove(p.callerKey(c)) }
