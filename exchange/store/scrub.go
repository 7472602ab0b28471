package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"
	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/internal/sleep"
)

// scrubIdle is how long the scrubber waits before it looks again which blobs are due.
const scrubIdle = time.Minute

// Scrub is the progress of the scrubber, which reads all blobs again and again to find those that
// were damaged on disk. The numbers count from Open.
type Scrub struct {
	Paused  bool
	Due     int   // blobs whose next check is due
	Blobs   int64 // blobs checked to their end
	Bytes   int64 // bytes hashed
	Corrupt int64 // damaged blobs, including those that readers found
	// Oldest is the longest time since a blob was last fully checked; 0 without blobs. For a blob
	// whose last check is not known it counts from Open.
	Oldest time.Duration
}

// scrubber is the state of the scrubber, guarded by Store.mu.
type scrubber struct {
	Scrub                      // without Due and Oldest
	pauseChanged chan struct{} // closed when Paused changes
}

// PauseScrub(true) pauses the scrubber as soon as it has finished its current piece.
// PauseScrub(false) lets it continue, and the blob that it was reading is due again.
func (s *Store) PauseScrub(paused bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.scrubs.Paused != paused {
		s.scrubs.Paused = paused
		close(s.scrubs.pauseChanged)
		s.scrubs.pauseChanged = make(chan struct{})
	}
}

// Scrub returns the scrubber's progress.
func (s *Store) Scrub() Scrub {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	out := s.scrubs.Scrub
	for _, e := range s.entries {
		if e.state != stateComplete {
			continue
		}
		age := now.Sub(e.scrubbed)
		if e.scrubbed.IsZero() {
			age = now.Sub(s.openedAt)
			out.Due++
		} else if age >= scrubEvery {
			out.Due++
		}
		out.Oldest = max(out.Oldest, age)
	}
	return out
}

// scrub checks the blobs that are due, one after the other, until ctx is done.
func (s *Store) scrub(ctx context.Context) {
	pace := rate.NewLimiter(rate.Limit(s.cfg.ScrubRate), bufSize)
	for s.waitWhilePaused(ctx) {
		for _, d := range s.dueForScrub() {
			if !s.waitWhilePaused(ctx) {
				return
			}
			e := s.beginScrub(d)
			if e == nil {
				continue
			}
			err := s.scrubBlob(ctx, pace, e)
			stopped := err != nil && ctx.Err() != nil || errors.Is(err, errScrubStopped)
			if !stopped {
				s.noteScrubbed(e)
			}
			s.forgetChecks(e)
			if err != nil && !stopped {
				log.Warnw("scrubbing blob failed", "blob", d, "err", err)
			}
		}
		sleep.For(ctx, scrubIdle)
	}
}

// waitWhilePaused returns true once the scrubber is not paused, and false when ctx is done.
func (s *Store) waitWhilePaused(ctx context.Context) bool {
	for ctx.Err() == nil {
		s.mu.Lock()
		paused, moved := s.scrubs.Paused, s.scrubs.pauseChanged
		s.mu.Unlock()
		if !paused {
			return true
		}
		select {
		case <-moved:
		case <-ctx.Done():
		}
	}
	return false
}

// dueForScrub returns the blobs whose check is due, first those whose last one is longest ago.
func (s *Store) dueForScrub() []digest.Digest {
	type blob struct {
		name     digest.Digest
		scrubbed time.Time
	}
	var due []blob
	s.mu.Lock()
	before := s.now().Add(-scrubEvery)
	for _, e := range s.entries {
		if e.state == stateComplete && !e.scrubbed.After(before) {
			due = append(due, blob{e.digest, e.scrubbed})
		}
	}
	s.mu.Unlock()
	slices.SortFunc(due, func(a, b blob) int { return cmp.Or(a.scrubbed.Compare(b.scrubbed), cmp.Compare(a.name, b.name)) })
	names := make([]digest.Digest, len(due))
	for i, b := range due {
		names[i] = b.name
	}
	return names
}

// beginScrub returns the entry of a blob, and adds 1 to its refs. It returns nil if the blob is no
// longer due, or is being read: its readers verify it, and its pages should stay in memory. It does
// not change the time of last use, which decides about eviction.
func (s *Store) beginScrub(d digest.Digest) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[d]
	if e == nil || e.state != stateComplete || !e.idle() || s.now().Sub(e.scrubbed) < scrubEvery {
		return nil
	}
	e.refs++
	return e
}

// noteScrubbed notes that a check is finished, even if with an error.
func (s *Store) noteScrubbed(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.scrubbed, e.inIndex = s.now(), false
}

var errScrubStopped = errors.New("the scrubber is paused, or the blob is gone")

// stopsScrub reports whether the scrubber has to close the file of an entry.
func (s *Store) stopsScrub(e *entry) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.scrubs.Paused || s.entries[e.digest] != e
}

// scrubBlob hashes all pieces of a blob and takes the blob out of use if one is wrong. It releases
// the reference of beginScrub as soon as the file is open. The check of a large blob takes many
// minutes, and with the reference held, other blobs would be evicted instead of this one.
func (s *Store) scrubBlob(ctx context.Context, pace *rate.Limiter, e *entry) error {
	b, err := s.openBlob(e)
	if s.unref(e); err != nil {
		return err
	}
	defer b.f.Close()
	r := &pacedReader{ctx: ctx, s: s, f: b.f, pace: pace}
	for i := range b.checks.hashes {
		if s.stopsScrub(e) {
			return errScrubStopped
		}
		if _, err := b.checks.hashPiece(r, i); err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			s.retireDamaged(e, b.checks, fmt.Errorf("piece %d: %w", i, err))
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.scrubs.Blobs++
	return nil
}

// pacedReader reads a file for the scrubber, no faster than Config.ScrubRate. It drops the pages
// of the file from the page cache first, so that the bytes come from the disk: a copy in memory
// does not show whether the disk still has them.
type pacedReader struct {
	ctx  context.Context
	s    *Store
	f    *os.File
	pace *rate.Limiter
}

func (r *pacedReader) ReadAt(b []byte, off int64) (int, error) {
	if err := r.pace.WaitN(r.ctx, len(b)); err != nil {
		return 0, err
	}
	forgetPages(r.f, off, int64(len(b)))
	n, err := r.f.ReadAt(b, off)
	forgetPages(r.f, off, int64(len(b)))
	r.s.mu.Lock()
	r.s.scrubs.Bytes += int64(n)
	r.s.mu.Unlock()
	return n, err
}
