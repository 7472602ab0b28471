//go:build unix && !linux

package store

import (
	"os"
)

// Allocate makes a sparse file.
func (f osFile) Allocate(size int64) (bool, error) { return false, f.Truncate(size) }

// Deallocate does nothing: Allocate has reserved no blocks.
func (f osFile) Deallocate(int64, int64) error { return nil }

// Flush does nothing: the kernel decides when to write.
func (f osFile) Flush() {}

// WriteOut writes the whole file.
func (f osFile) WriteOut(int64, int64) error { return f.Sync() }

// forgetPages does nothing.
func forgetPages(*os.File, int64, int64) {}
