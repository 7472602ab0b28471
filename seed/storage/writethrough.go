package storage

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

const (
	scanInterval = 2 * time.Second // how often to look for new blobs in the store
	claimWait    = 5 * time.Second // pause while another seed writes a blob
	writers      = 2               // blobs written at once
)

// Run writes all blobs that the local store has and the bucket lacks, until ctx ends. Unfinished
// blobs are written by the next Run.
func (t *Tier) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		t.writeAll(ctx, t.missing())
		select {
		case <-ctx.Done():
		case <-time.After(max(scanInterval, t.write.paused())):
		}
	}
	return nil
}

// missing returns the blobs that have to be written to the bucket now. The least recently used
// ones come first, because the store deletes those first. missing also forgets blobs that the
// store has deleted.
func (t *Tier) missing() []blobCopy {
	blobs := t.local.List()
	slices.SortStableFunc(blobs, func(a, b store.Info) int { return a.Used.Compare(b.Used) })
	t.mu.Lock()
	defer t.mu.Unlock()
	written := make(map[blobCopy]bool, len(blobs))
	var out []blobCopy
	for _, b := range blobs {
		if b.Complete {
			t.resetServed(b.Digest)
		}
		if !t.storable(b) {
			continue
		}
		c := copyOf(b)
		if t.written[c] {
			written[c] = true
			continue
		}
		if time.Now().After(t.postponed[c]) {
			out = append(out, c)
		}
	}
	t.written = written
	for c, at := range t.postponed {
		if time.Now().After(at) {
			delete(t.postponed, c)
		}
	}
	return out
}

// resetServed notes that a blob is complete in the local store. t.mu must be held.
func (t *Tier) resetServed(name digest.Digest) {
	for _, c := range [...]blobCopy{{name, private}, {name, public}, {name, bare}} {
		if k, ok := t.known.Peek(c); ok && k.served > 0 {
			k.served = 0
			t.known.Add(c, k)
		}
	}
}

// writeAll writes blobs to the bucket, a few at a time. If the bucket fails, it skips the
// remaining blobs.
func (t *Tier) writeAll(ctx context.Context, blobs []blobCopy) {
	var work sync.WaitGroup
	defer work.Wait()
	next := make(chan blobCopy)
	defer close(next)
	for range min(writers, len(blobs)) {
		work.Go(func() {
			for c := range next {
				if t.write.paused() <= 0 && ctx.Err() == nil {
					t.writeOne(ctx, c)
				}
			}
		})
	}
	for _, c := range blobs {
		next <- c
	}
}

// writeOne writes a blob and records the result.
func (t *Tier) writeOne(ctx context.Context, c blobCopy) {
	size, err := t.put(ctx, c)
	switch {
	case ctx.Err() != nil:
		return
	case errors.Is(err, ErrClaimed):
		t.mu.Lock()
		t.postponed[c] = time.Now().Add(claimWait)
		t.mu.Unlock()
		return
	case errors.Is(err, errLocal):
		log.Debugw("blob not written to the bucket", "blob", c.name, "err", err) // deleted or damaged in the local store
	case err != nil:
		t.write.failed("write", err)
		return
	default:
		t.write.succeeded()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written[c] = true
	if k, ok := t.known.Peek(c); ok && k.object == nil {
		t.known.Remove(c)
	}
	if size > 0 {
		t.sums.BlobsOut++
		t.sums.BytesOut += size
	}
}

// errLocal means that the local store failed, not the bucket.
var errLocal = errors.New("blob not readable in the local store")

// put writes a blob to the bucket unless the bucket has a good copy. It returns how many bytes it
// has written, which is 0 if another seed wrote the blob meanwhile.
func (t *Tier) put(ctx context.Context, c blobCopy) (int64, error) {
	if t.corrupt(c) {
		if err := t.bucket.Drop(ctx, c.nameInBucket()); err != nil {
			return 0, err
		}
		t.mu.Lock()
		t.known.Remove(c)
		t.mu.Unlock()
	}
	copies := []blobCopy{c}
	if old := (blobCopy{c.name, bare}); c.access == public && t.mayUseBare(c.name) && !t.corrupt(old) {
		copies = append(copies, old)
	}
	for _, existing := range copies {
		switch o, err := t.bucket.Open(ctx, existing.nameInBucket()); {
		case err == nil:
			return 0, o.Close()
		case !errors.Is(err, store.ErrNotFound) && !errors.Is(err, store.ErrInvalid): // ErrInvalid is a damaged outline: write it again
			return 0, err
		}
	}
	b, err := t.local.Get(c.name)
	if err != nil {
		return 0, errors.Join(errLocal, err)
	}
	defer b.Close()
	o, err := b.Outline()
	if err != nil {
		return 0, errors.Join(errLocal, err)
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout(o.Size)+4*requestTimeout)
	defer cancel()
	src := &localBlob{b: b}
	if err := t.bucket.Keep(ctx, c.nameInBucket(), o, src); err != nil {
		if src.err != nil {
			err = errors.Join(errLocal, err)
		}
		return 0, err
	}
	if !src.read { // another seed has written it meanwhile
		return 0, nil
	}
	return o.Size, nil
}

// corrupt reports whether a read has found the blob in the bucket corrupt.
func (t *Tier) corrupt(c blobCopy) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	k, _ := t.known.Peek(c)
	return k.corrupt
}

// localBlob reads a blob of the local store. read says whether ReadAt was called at all. err is
// the error of the last ReadAt that failed.
type localBlob struct {
	b    *store.Blob
	read bool
	err  error
}

func (s *localBlob) ReadAt(p []byte, off int64) (int, error) {
	s.read = true
	n, err := s.b.ReadAt(p, off)
	if n < len(p) {
		s.err = err
	}
	return n, err
}
