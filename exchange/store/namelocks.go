package store

import (
	"sync"

	"github.com/opencontainers/go-digest"
)

// nameLocks has a lock for each blob. The zero value is ready to use.
type nameLocks struct {
	held sync.Map // by name: a channel that is closed at the unlock
}

// lock waits until no other caller holds the lock of d, and takes it.
func (l *nameLocks) lock(d digest.Digest) (unlock func()) {
	mine := make(chan struct{})
	for {
		other, taken := l.held.LoadOrStore(d, mine)
		if !taken {
			break
		}
		<-other.(chan struct{})
	}
	return func() {
		l.held.Delete(d)
		close(mine)
	}
}
