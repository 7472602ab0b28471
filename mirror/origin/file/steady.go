package file

import (
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

const (
	maxObserved  = 4096             // files whose versions are remembered
	maxNewer     = 2                // new versions of a file within observeTime
	observeTime  = time.Minute      // for which the versions of a file are remembered
	unsteadyTime = 10 * time.Minute // for which a file counts as unsteady
)

// observations finds the files whose validators cannot be trusted. Several machines behind one
// name may each have their own ETag for the same file, or the file may change all the time. It is
// safe for concurrent use.
type observations struct {
	mu    sync.Mutex
	files *lru.Cache[[sha256.Size]byte, observation]
}

// observation has the versions of one file that its server has shown lately.
type observation struct {
	seen     []Version // without their lengths, the latest one last
	until    time.Time
	unsteady bool
}

func newObservations() *observations {
	return &observations{files: lrucache.New[[sha256.Size]byte, observation](maxObserved)}
}

// add records that the server has shown a version of a file. It reports whether the file is
// unsteady: a version has come back after another one, or there are too many new ones.
func (o *observations) add(r Request, v Version) (unsteady bool) {
	v.Size = 0
	key, now := r.key(), time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	f, ok := o.files.Get(key)
	if !ok || now.After(f.until) {
		f = observation{until: now.Add(observeTime)}
	}
	switch n := len(f.seen); {
	case f.unsteady, n > 0 && v.same(f.seen[n-1]):
		return f.unsteady
	case slices.ContainsFunc(f.seen, v.same), n > maxNewer:
		f = observation{until: now.Add(unsteadyTime), unsteady: true}
	default:
		f.seen = append(slices.Clone(f.seen), v)
	}
	o.files.Add(key, f)
	return f.unsteady
}
