package access

import (
	"strconv"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/salted"
)

// partGrants remembers which parts of a repository, such as files, a source has given to each
// caller. It is bounded and safe for concurrent use.
type partGrants struct {
	hasher salted.Hasher
	known  *lru.Cache[salted.Hash, partGrant]
	// Each caller has a serial number, which is in the keys of its grants. Without the number, all
	// of them are gone.
	serials    *lru.Cache[salted.Hash, uint64]
	lastSerial atomic.Uint64
}

// partGrant records that the source has given a part to a caller.
type partGrant struct {
	At         time.Time // when the source was asked
	outageOnly bool      // it counts only while the source does not answer
}

func newPartGrants(h salted.Hasher, size int) *partGrants {
	return &partGrants{hasher: h, known: lrucache.New[salted.Hash, partGrant](size), serials: lrucache.New[salted.Hash, uint64](size)}
}

func (p *partGrants) callerKey(c Caller) salted.Hash {
	return p.hasher.Sum(c.Auth, c.Ref.Registry, c.Ref.Repository)
}

func (p *partGrants) key(serial uint64, part string) salted.Hash {
	return p.hasher.Sum(strconv.FormatUint(serial, 10), part)
}

func (p *partGrants) add(c Caller, part string, g partGrant) {
	serial := p.lastSerial.Add(1)
	if old, ok, _ := p.serials.PeekOrAdd(p.callerKey(c), serial); ok {
		serial = old
	}
	p.known.Add(p.key(serial, part), g)
}

// get returns the caller's grant for a part. Its time is zero if there is none.
func (p *partGrants) get(c Caller, part string) (g partGrant) {
	if serial, ok := p.serials.Get(p.callerKey(c)); ok {
		g, _ = p.known.Get(p.key(serial, part))
	}
	return g
}

// removeAll removes all grants of a caller.
func (p *partGrants) removeAll(c Caller) { p.serials.Remove(p.callerKey(c)) }
