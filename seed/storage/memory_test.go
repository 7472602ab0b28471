package storage

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// memory is a store.Backend in memory. The zero value is empty and ready to use.
type memory struct {
	mu    sync.Mutex
	blobs map[digest.Digest]inMemory
	kept  map[digest.Digest]int // how many times Keep has stored each blob
}

type inMemory struct {
	*bytes.Reader
	outline store.Outline
}

func (o inMemory) Close() error                    { return nil }
func (o inMemory) Outline() (store.Outline, error) { return o.outline, nil }

// Open implements store.Backend.
func (m *memory) Open(ctx context.Context, d digest.Digest) (store.Object, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := d.Validate(); err != nil {
		return nil, fmt.Errorf("memory: open %q: %w: %w", d, store.ErrInvalid, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	o, ok := m.blobs[d]
	if !ok {
		return nil, fmt.Errorf("memory: open %s: %w", d, store.ErrNotFound)
	}
	return o, nil
}

// Keep implements store.Backend.
func (m *memory) Keep(ctx context.Context, d digest.Digest, o store.Outline, r io.ReaderAt) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.blobs[d]; ok {
		return nil
	}
	var b bytes.Buffer
	if err := store.CopyVerified(ctx, &b, d, o, r); err != nil {
		return fmt.Errorf("memory: keep %s: %w", d, err)
	}
	if m.blobs == nil {
		m.blobs, m.kept = make(map[digest.Digest]inMemory), make(map[digest.Digest]int)
	}
	m.blobs[d] = inMemory{bytes.NewReader(b.Bytes()), o}
	m.kept[d]++
	return nil
}

// Kept returns how many times Keep has stored a blob. Calls that found it there do not count.
func (m *memory) Kept(d digest.Digest) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.kept[d]
}

// Drop implements store.Backend.
func (m *memory) Drop(_ context.Context, d digest.Digest) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.blobs, d)
	return nil
}
