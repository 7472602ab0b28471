package store

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"
)

// useLog is the file of the uses that are newer than the index file, which may be hours old after a
// kill. Each record is a line of text with the time in Unix nanoseconds, a space and the blob's
// name. The file is never synced, and errors are ignored: a lost record only changes the order of
// eviction.
type useLog struct {
	path   string
	needed atomic.Bool // there is an index file; without one, Open takes the times of the sidecars

	mu      sync.Mutex // guards the file and records; taken before Store.mu
	records int
}

func appendUse(b []byte, d digest.Digest, used time.Time) []byte {
	return fmt.Appendf(b, "%d %s\n", used.UnixNano(), d)
}

// add notes a use.
func (l *useLog) add(d digest.Digest, used time.Time) {
	if !l.needed.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f, err := os.OpenFile(l.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err == nil {
		_, err = f.Write(appendUse(nil, d, used))
		err = errors.Join(err, f.Close())
	}
	if err == nil {
		l.records++
	}
}

func (l *useLog) len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.records
}

// replay calls visit for each record that it can read.
func (l *useLog) replay(visit func(digest.Digest, time.Time)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f, err := os.Open(l.path)
	if err != nil {
		return
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); l.records++ {
		when, name, _ := strings.Cut(lines.Text(), " ")
		if nanos, err := strconv.ParseInt(when, 10, 64); err == nil {
			visit(digest.Digest(name), time.Unix(0, nanos))
		}
	}
}

// restart replaces the log with the uses that current returns. Nothing is added meanwhile.
func (l *useLog) restart(current func() map[digest.Digest]time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var text []byte
	uses := current()
	for d, used := range uses {
		text = appendUse(text, d, used)
	}
	if l.records = len(uses); l.records == 0 {
		_ = os.Remove(l.path)
	} else {
		_ = os.WriteFile(l.path, text, 0o600)
	}
}

// recoverUses corrects the times of last use, the classes and the public marks that Open has taken
// from the index file.
func (s *Store) recoverUses() {
	s.uses.needed.Store(s.index.blobs > 0)
	s.uses.replay(func(d digest.Digest, used time.Time) {
		e := s.entries[d]
		if e == nil || e.state != stateComplete || !used.After(e.stamped) {
			return
		}
		e.used, e.stamped, e.inIndex = used, used, false
		if e.public && e.class != classCopied {
			return
		}
		meta, err := os.Stat(s.paths.meta(d))
		if err != nil {
			return
		}
		e.public = hasPublicMark(meta)
		if e.class == classCopied {
			s.setClass(e, classOfSidecar(meta.Mode()))
		}
	})
}

// usesSinceIndex returns the last use of each blob that has changed while the index file was written.
func (s *Store) usesSinceIndex() map[digest.Digest]time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, uses := s.now(), make(map[digest.Digest]time.Time)
	for d, e := range s.entries {
		if !e.inIndex && s.belongsInIndex(e, now) {
			uses[d] = e.used
		}
	}
	return uses
}
