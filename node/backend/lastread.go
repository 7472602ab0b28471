package backend

import (
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
)

const (
	// rereadAfter is how long a manifest serves from memory. It is so short that the store still learns
	// of the manifest's use, and of damage to its file.
	rereadAfter      = time.Second
	maxLastReadBytes = 2 << 20
	lastReadOverhead = 256 // bytes for the key and the tables of each entry
)

// lastRead has the manifests that were just read from the disk, by their names in the store. The zero
// value is empty. It is safe for concurrent use.
type lastRead struct {
	create sync.Once
	cache  *lrucache.Sized[digest.Digest, storedManifest]
}

type storedManifest struct {
	mediaType string
	data      []byte // callers share it and do not change it
	readAt    time.Time
}

func (l *lastRead) entries() *lrucache.Sized[digest.Digest, storedManifest] {
	l.create.Do(func() { l.cache = lrucache.NewSized[digest.Digest, storedManifest](maxLastReadBytes) })
	return l.cache
}

// forget makes the next request read a manifest from the disk.
func (l *lastRead) forget(name digest.Digest) {
	l.entries().Add(name, storedManifest{}, lastReadOverhead)
}

// recentManifest is readManifest for a manifest that the store has, and that many clients may want.
func (b *Mesh) recentManifest(name digest.Digest) (mediaType string, data []byte, ok bool) {
	if m, _ := b.lastRead.entries().Get(name); time.Since(m.readAt) < rereadAfter {
		return m.mediaType, m.data, true
	}
	mediaType, data, ok = b.readManifest(name)
	if ok {
		b.lastRead.entries().Add(name, storedManifest{mediaType, data, time.Now()}, lastReadOverhead+len(data))
	}
	return mediaType, data, ok
}
