package store

import (
	"io/fs"
	"os"

	"github.com/opencontainers/go-digest"
)

// publicMark is a bit in the mode of a blob's sidecar, or of its journal while it is partial. It is
// the sticky bit, because a careless chmod or copy clears that one, and never sets it.
const publicMark = fs.ModeSticky

// MarkPublic notes that the source of a blob has given it to a request without credentials. The
// blob may be partial. If the store has nothing of it, MarkPublic does nothing.
func (s *Store) MarkPublic(name digest.Digest) {
	s.mu.Lock()
	e := s.entries[name]
	isNews := !s.closed && e != nil && !e.public
	if isNews {
		e.public = true
		e.inIndex = false
		s.writePublicMark(e)
	}
	s.mu.Unlock()
	if isNews {
		s.uses.add(name, s.now()) // so that Open does not take the mark from an older index file
	}
}

// writePublicMark puts the mark of a public entry on its files. Store.mu must be held.
func (s *Store) writePublicMark(e *entry) {
	switch {
	case !e.public:
	case e.state == stateComplete:
		s.markSidecar(e)
	default:
		_ = os.Chmod(s.paths.journal(e.digest), 0o600|publicMark)
	}
}

// hasPublicMark reports whether a sidecar or journal has the mark. file may be nil.
func hasPublicMark(file fs.FileInfo) bool { return file != nil && file.Mode()&publicMark != 0 }
