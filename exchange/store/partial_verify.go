package store

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/opencontainers/go-digest"
)

// Verify waits until the whole blob is hashed, and compares the result with its digest. It returns
// ErrIncomplete if pieces are missing. If it returns nil, the right bytes have been written, and
// ReadAt returns no others. Only Commit checks that the disk has them all. After ErrDigestMismatch
// the partial is unchanged, so the caller has to call Reset or Discard. ErrCorrupt is as in ReadAt.
// A cancelled Verify may be called again. A File has no digest: it counts as verified once it has
// all pieces.
func (p *Partial) Verify(ctx context.Context) (err error) {
	defer describe("verify", p.e.digest, &err)
	return p.verify(ctx)
}

func (p *Partial) verify(ctx context.Context) error {
	if done, err := p.verifyState(); done || err != nil {
		return err
	}
	if err := p.checkUnchecked(ctx); err != nil {
		return err
	}
	if IsFile(p.e.digest) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.verified = p.held == len(p.pieces)
		return nil
	}
	sum, err := p.wholeDigest(ctx)
	if err != nil {
		if !errors.Is(err, ErrIncomplete) && !errors.Is(err, ErrClosed) && ctx.Err() == nil {
			p.restartHasher() // reading failed; the next Verify tries again
		}
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.access == accessClosed:
		return ErrClosed
	case p.held < len(p.pieces):
		return ErrIncomplete
	case digest.NewDigestFromBytes(p.e.content().Algorithm(), sum) != p.e.content():
		return ErrDigestMismatch
	}
	p.verified = true
	return nil
}

// checkUnchecked hashes the pieces that nobody has read since BeginSparse.
func (p *Partial) checkUnchecked(ctx context.Context) error {
	for i := range p.pieces {
		p.mu.Lock()
		unchecked := p.pieces[i].unchecked()
		p.mu.Unlock()
		if !unchecked {
			continue
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if _, err := p.checksumsOf(p.data, i); err != nil {
			return fmt.Errorf("piece %d: %w", i, err)
		}
	}
	return nil
}

// verifyState returns true if the blob is verified already, and an error if it cannot be verified
// now, because the partial is closed or lacks pieces. Otherwise the caller has to verify it.
func (p *Partial) verifyState() (done bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.access == accessExclusive {
		p.cond.Wait()
	}
	switch {
	case p.access == accessClosed:
		return false, ErrClosed
	case p.access == accessCommitted || p.verified:
		return true, nil
	case p.held < len(p.pieces):
		return false, fmt.Errorf("%d of %d: %w", len(p.pieces)-p.held, len(p.pieces), ErrIncomplete)
	}
	return false, nil
}

// wholeDigest waits until the digest of the whole blob is computed, and returns its bytes.
func (p *Partial) wholeDigest(ctx context.Context) ([]byte, error) {
	if p.pieceHashIsDigest() {
		sum := p.Hash(0)
		return sum[:sha256.Size], nil
	}
	p.hashPrefix() // BeginSparse does not start the hasher
	return p.hasher.Wait(ctx, p.layout.size)
}

// restartHasher makes the hasher start again from the front of the blob, after it failed to read
// the file.
func (p *Partial) restartHasher() {
	if p.takeExclusive() != nil {
		return
	}
	defer p.endExclusive(accessOpen)
	p.hashFromStart()
}

// hashFromStart does the work of restartHasher. The caller has called takeExclusive.
func (p *Partial) hashFromStart() {
	p.hasher.Reset()
	p.hashPrefix()
}

// hashPrefix gives the hasher all bytes from the start of the blob that are held without a gap.
func (p *Partial) hashPrefix() {
	p.mu.Lock()
	ready := p.prefixBytes()
	p.mu.Unlock()
	if !p.needsNoHasher() {
		p.hasher.Grow(ready)
	}
}

// prefixBytes returns how many bytes from the start of the blob are held without a gap. p.mu must
// be held.
func (p *Partial) prefixBytes() int64 {
	return min(int64(p.prefix)*p.layout.pieceSize, p.layout.size)
}
