//go:build !linux

package store

import "os"

// noWriteFailed returns false: only Linux tells that without waiting for the disk.
func noWriteFailed(*os.File, int64) bool { return false }
