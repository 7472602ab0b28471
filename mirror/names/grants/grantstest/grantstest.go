// Package grantstest has a disk in memory and a quick hash, for tests that use package grants.
package grantstest

import (
	"slices"
	"sync"
	"syscall"

	"github.com/meshd-project/meshd/mirror/internal/salted"
)

// QuickHash is a grants.Config.SlowHash that takes no time.
func QuickHash(secret, salt []byte) salted.Hash {
	return salted.Hasher{}.Sum(string(secret), string(salt))
}

// Disk implements grants.Storage. The zero value has no file.
type Disk struct {
	mu           sync.Mutex // guards the fields below
	data, synced []byte
	full         bool
}

// With returns a disk whose file has some content.
func With(data []byte) *Disk { return &Disk{data: slices.Clone(data), synced: slices.Clone(data)} }

// Synced returns what the file would have after a power cut.
func (d *Disk) Synced() []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.synced)
}

// SetFull makes writes fail, or work again.
func (d *Disk) SetFull(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

// Read implements grants.Storage.
func (d *Disk) Read() ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.data), nil
}

// WriteAt implements grants.Storage.
func (d *Disk) WriteAt(data []byte, offset int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.full {
		return syscall.ENOSPC
	}
	overwritten := copy(d.data[offset:], data)
	d.data = append(d.data, data[overwritten:]...)
	return nil
}

// Sync implements grants.Storage.
func (d *Disk) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.synced = slices.Clone(d.data)
	return nil
}

// Replace implements grants.Storage.
func (d *Disk) Replace(data []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.full && len(data) > 0 {
		return syscall.ENOSPC
	}
	d.data = slices.Clone(data)
	d.synced = slices.Clone(data)
	return nil
}

// Discard implements grants.Storage.
func (d *Disk) Discard() error { return d.Replace([]byte{}) }
