package node

import (
	"bytes"
	"context"
	"errors"
	"os"
	"time"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/sleep"
)

// minOutdated is how many bytes may always be appended to a journalFile before it is rewritten.
const minOutdated = 64 << 10

// urgentShare bounds the work for urgent changes: writing them takes at most about 1/urgentShare
// of the time.
const urgentShare = 50

// journal is the content of a file in which later records replace earlier ones.
type journal interface {
	// Text returns all current records.
	Text() []byte
	// Changes returns the records to append to what Text and Changes have returned so far.
	Changes() []byte
}

// journalFile appends changes to a file, and rewrites the file when its size has doubled. So the
// average cost of a change does not depend on the length of the file.
type journalFile struct {
	path     string
	content  journal
	whole    int // bytes when it was last written whole
	appended int // bytes since then
	unsynced bool
	stale    bool // it may lack changes, or end in the middle of a record
}

// saveJournal keeps a file up to date until ctx is done, and then removes the outdated records
// from it. A failed write is logged and tried again after the next interval. When urgent gets a
// value, the changes are written at once, so that they survive the end of the process. They are
// synced after the interval.
func saveJournal(ctx context.Context, path string, interval time.Duration, content journal, urgent <-chan struct{}) error {
	text := content.Text()
	f := journalFile{path: path, content: content, whole: len(text)}
	if old, _ := os.ReadFile(path); !bytes.Equal(old, text) {
		f.rewrite()
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-tick.C:
			f.update(true)
		case <-urgent:
			if begun := time.Now(); !f.stale {
				f.update(false)
				sleep.For(ctx, min(urgentShare*time.Since(begun), interval))
			}
		}
	}
	if f.stale || f.appended > 0 || len(content.Changes()) > 0 {
		f.rewrite()
	}
	return nil
}

func (f *journalFile) update(sync bool) {
	changes := f.content.Changes()
	if len(changes) == 0 && !f.stale && !f.unsynced {
		return
	}
	f.appended, f.unsynced = f.appended+len(changes), !sync
	if f.stale || f.appended > max(f.whole, minOutdated) || appendFile(f.path, changes, sync) != nil {
		f.rewrite()
	}
}

func (f *journalFile) rewrite() {
	text := f.content.Text()
	err := atomicfile.Write(f.path, text, 0o600)
	if err != nil {
		log.Warnw("cannot save file", "err", err)
	}
	f.whole, f.appended, f.stale = len(text), 0, err != nil
}

// appendFile appends to a file that exists. With sync it waits for the disk.
func appendFile(path string, data []byte, sync bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
