package exchange

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// receipt says, by their hashes, which bytes a reader has given to its client. With it they can be
// checked later: against the file if the disk is in doubt, and against the origin if that has to send
// the rest of the answer.
type receipt struct {
	pieces []span // complete ones, from the reader's first on, with their attested hashes

	// What the client has got of a piece that is not complete. arrival is nil if there is none.
	arrival *arrival
	blocks  span
	sum     hash.Hash

	fileEnd int64        // the bytes before this offset were read from the blob's file
	recheck *spanChecker // of the file, while the commit takes long; nil before
}

// span is n bytes of a blob from offset off, and their SHA-256.
type span struct {
	off, n int64
	hash   swarm.Hash
}

// addPieces notes the complete pieces that have bytes from start up to end. The caller holds p.mu.
func (rc *receipt) addPieces(p *pull, start, end int64) {
	l := p.pieces.layout
	for i := l.Piece(start) + swarm.PieceIndex(len(rc.pieces)); p.pieces.have.Has(i); i++ {
		off, n := l.Span(i)
		if off >= end {
			break
		}
		rc.pieces = append(rc.pieces, span{off, n, p.keeper.hash(i)})
	}
	if rc.arrival != nil && p.pieces.have.Has(rc.arrival.index) {
		rc.arrival = nil // its blocks have proved right, or it would have been dropped
	}
}

// addBlocks notes bytes at offset off that belong to a piece which is still arriving.
func (rc *receipt) addBlocks(a *arrival, off int64, data []byte) {
	if rc.arrival != a {
		rc.arrival, rc.blocks, rc.sum = a, span{off: off}, sha256.New()
	}
	_, _ = rc.sum.Write(data)
	rc.blocks.n += int64(len(data))
	rc.blocks.hash = swarm.Hash(rc.sum.Sum(nil))
}

// piecesBefore returns the pieces that begin before offset end.
func (rc *receipt) piecesBefore(end int64) []span {
	if i := slices.IndexFunc(rc.pieces, func(s span) bool { return s.off >= end }); i >= 0 {
		return rc.pieces[:i:i]
	}
	return slices.Clip(rc.pieces)
}

// unchecked implements Handle.Unchecked.
func (r *Reader) unchecked() (n int64, check io.Writer) {
	var spans []span
	if r.isWhole() {
		spans = r.receipt.piecesBefore(r.off)
	}
	if r.receipt.arrival != nil {
		spans = append(spans, r.receipt.blocks)
	}
	if len(spans) == 0 {
		return 0, io.Discard
	}
	return r.off - spans[0].off, newSpanChecker(spans)
}

// spanChecker takes the bytes of spans that follow each other. Its Write fails with ErrRestarted at
// the end of a span that has another hash. It ignores bytes after the last span.
type spanChecker struct {
	spans []span
	sum   hash.Hash // of the bytes of spans[0] so far
	got   int64
}

func newSpanChecker(spans []span) *spanChecker { return &spanChecker{spans: spans, sum: sha256.New()} }

func (c *spanChecker) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && len(c.spans) > 0; {
		s := c.spans[0]
		n := min(int64(len(rest)), s.n-c.got)
		_, _ = c.sum.Write(rest[:n])
		if rest, c.got = rest[n:], c.got+n; c.got < s.n {
			break
		}
		if swarm.Hash(c.sum.Sum(nil)) != s.hash {
			return 0, fmt.Errorf("%d bytes at %d: %w", s.n, s.off, ErrRestarted)
		}
		c.spans, c.got = c.spans[1:], 0
		c.sum.Reset()
	}
	return len(p), nil
}

// If the disk fails to write a page of the blob's file, the kernel may drop the page, and the file
// then has other bytes. The commit tells whether that has happened, and most file systems tell it at
// once (store.Watch). Otherwise the reader looks: a lost page stays lost, so a piece that still has its
// hash was right when the client got it.

const (
	// hashTime is about how long it takes to hash one byte.
	hashTime = time.Nanosecond
	// commitWait is how long a reader waits for the commit at most before it checks the file itself.
	commitWait = 200 * time.Millisecond
	// heldTail is how many bytes at the end of a range wait for that. If the check takes long, the client
	// gets one of them every dripTime, so that it does not give up.
	heldTail = 256
	dripTime = time.Second
)

// beforeCommit returns how many of n readable bytes may be read while the blob is being made durable.
// The last byte of the range waits until it is certain that the file has not lost any.
func (r *Reader) beforeCommit(n int64) (int64, error) {
	if ahead := r.end - heldTail - r.off; ahead > 0 {
		return min(n, ahead), nil
	}
	rc := &r.receipt
	if rc.recheck == nil {
		if r.pull.fileIsIntact() {
			return n, nil
		}
		r.pull.awaitCommit(min(time.Duration(r.end-r.start)*hashTime, commitWait))
		rc.recheck = newSpanChecker(rc.piecesBefore(r.end))
	}
	for began := time.Now(); len(rc.recheck.spans) > 0 && !r.pull.isCommitted(); {
		if r.off < r.end-1 && time.Since(began) >= dripTime {
			return 1, nil
		}
		if err := r.recheckPiece(rc.recheck); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// awaitCommit waits until the commit has ended, for at most d.
func (p *pull) awaitCommit(d time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	p.await(ctx.Done(), func() bool { return p.disk.commit != committing })
}

func (p *pull) fileIsIntact() bool {
	p.mu.Lock()
	watch := p.disk.watch
	p.mu.Unlock()
	return watch.Intact()
}

func (p *pull) isCommitted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.disk.commit == committed
}

// recheckFile is called after the commit has failed. It checks all that the client has got from the
// file.
func (r *Reader) recheckFile() error {
	for check := newSpanChecker(r.receipt.piecesBefore(r.receipt.fileEnd)); len(check.spans) > 0; {
		if err := r.recheckPiece(check); err != nil {
			return err
		}
	}
	r.receipt.fileEnd = 0
	return nil
}

// recheckPiece gives check its next piece from the file. It returns ErrRestarted if the piece has changed
// or cannot be read.
func (r *Reader) recheckPiece(check *spanChecker) error {
	f, err := r.openFile()
	if s := check.spans[0]; err == nil {
		_, err = io.CopyN(check, io.NewSectionReader(f, s.off, s.n), s.n)
	}
	switch {
	case err == nil:
		return nil
	case isClosed(r.closed):
		return ErrReaderClosed
	}
	return fmt.Errorf("read %s: %w: the disk has lost a piece (%v)", r.pull.digest, ErrRestarted, err)
}
