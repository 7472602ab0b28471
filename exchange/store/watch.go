package store

import (
	"os"
	"sync"
	"time"
)

// Watch tells whether the file of a partial blob still has the bytes that were written to it, without
// waiting for the disk as Commit does. The kernel drops a page that is not on the disk only after
// writing it has failed, and it tells each open descriptor of that once.
type Watch struct {
	file  *os.File
	mtime time.Time

	mu      sync.Mutex // guards doubted, and is held while the kernel is asked
	doubted bool
}

// NewWatch watches a file that has all its pieces. f is from Partial.OpenFile, and was opened before
// the first of them was written. Nobody else may sync it.
func NewWatch(f *os.File) *Watch {
	w := &Watch{file: f}
	if info, err := f.Stat(); err == nil {
		w.mtime = info.ModTime()
	}
	return w
}

// Intact reports whether the file is unchanged, and no write has failed so far. It returns false if
// that is not known, as on file systems that do not tell, and for a nil Watch.
func (w *Watch) Intact() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	info, err := w.file.Stat()
	w.doubted = w.doubted || err != nil || !info.ModTime().Equal(w.mtime) || !noWriteFailed(w.file, info.Size())
	return !w.doubted
}
