package files

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
)

// Seal implements exchange.Config.Seal.
func (f *Files) Seal(_ context.Context, file *store.Partial) error {
	right, decided := f.git.check(file.Digest(), io.NewSectionReader(file, 0, file.Size()))
	switch {
	case right:
		f.conflicts.Remove(file.Digest())
		return nil
	case decided:
		f.noteConflict(file.Digest())
		return exchange.ErrSealed
	}
	root, err := file.Root()
	if err != nil || !f.Joined() {
		return err
	}
	if err := f.reads.Seal(file.Digest(), root); err != nil {
		return fmt.Errorf("%w: %w", exchange.ErrSealed, err)
	}
	return nil
}

// conflict says that a file has come with another content than it should have.
type conflict struct {
	at       time.Time
	repeated bool // so it was not just one bad response
}

func (f *Files) noteConflict(name digest.Digest) {
	last, _ := f.conflicts.Get(name)
	f.conflicts.Add(name, conflict{time.Now(), time.Since(last.at) < conflictTTL})
}

// refuse makes checkConflict fail at once.
func (f *Files) refuse(name digest.Digest) { f.conflicts.Add(name, conflict{time.Now(), true}) }

// checkConflict returns an error for a file that has just proved to have two contents. Fetching it
// again would only load the origin.
func (f *Files) checkConflict(name digest.Digest) error {
	if c, _ := f.conflicts.Get(name); c.repeated && time.Since(c.at) < conflictTTL {
		return clientError(exchange.ErrSealed)
	}
	return nil
}
