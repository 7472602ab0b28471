package store

import (
	"context"
	"fmt"
)

const (
	// flushStep is how many bytes are flushed at a time. Each call costs the file system something:
	// flushing 1 MiB at a time takes twice as much processor time for each GiB as 8 MiB (0.1 s),
	// and more than 8 MiB saves nothing.
	flushStep = 8 << 20
	// maxWritingOut is how many bytes beyond Config.MaxDirty may be on their way to the disk.
	maxWritingOut = 16 << 20
)

// Postpone leaves the disk to other programs as long as the function while returns true. During
// that time the partial does not flush its pieces, and Commit does not sync them (unsynced.go).
// Call it before the first write.
func (p *Partial) Postpone(while func() bool) { p.postpone.Store(&while) }

// isPostponed reports whether the blob may stay in the page cache for now. A File may not: without
// its sidecar, nothing could check it after a power loss.
func (p *Partial) isPostponed() bool {
	while := p.postpone.Load()
	return while != nil && (*while)() && !IsFile(p.e.digest) && !p.s.syncFailed.Load()
}

// flushPiece decides when a piece that has just been written goes to the disk.
func (p *Partial) flushPiece(i int) {
	switch off, n := p.layout.span(i); {
	case !p.s.allowDirty(p.e, n):
		p.writeOut(off, n)
	case len(p.pieces) > 1 && !p.isPostponed():
		p.flushSoon(n)
	}
}

// writeOut writes a range to the disk in the background. It waits while the disk is maxWritingOut
// bytes behind.
func (p *Partial) writeOut(off, n int64) {
	weight := min(n, maxWritingOut)
	_ = p.s.writingOut.Acquire(context.Background(), weight) // only the context could fail it
	p.flushes.Go(func() {
		defer p.s.writingOut.Release(weight)
		if err := p.data.WriteOut(off, n); err != nil { // a later Sync would not report it again
			p.mu.Lock()
			defer p.mu.Unlock()
			p.broken = fmt.Errorf("write to disk: %w", noSpace(err))
		}
	})
}

// flushSoon has the kernel start to write the blob to disk once flushStep bytes of it are new, so
// that little is left for the sync in Commit. It does so in a goroutine, because the kernel may
// block it while the disk's queue is full.
func (p *Partial) flushSoon(n int64) {
	if p.unflushed.Add(n) < flushStep || p.flushing.Swap(true) {
		return
	}
	p.unflushed.Store(0)
	p.flushes.Go(func() {
		defer p.flushing.Store(false)
		p.data.Flush()
	})
}

// awaitFlush waits until nothing is being flushed. No piece is being written meanwhile.
func (p *Partial) awaitFlush() { p.flushes.Wait() }
