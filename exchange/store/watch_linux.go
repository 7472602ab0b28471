package store

import (
	"os"

	"golang.org/x/sys/unix"
)

// noWriteFailed reports whether the kernel has met no error in writing a file of this size to the disk
// since f was opened or last asked. It does not wait, because it asks about bytes past the end of the
// file. Layered and network file systems would answer without knowing.
func noWriteFailed(f *os.File, size int64) (ok bool) {
	conn, err := f.SyscallConn()
	if err != nil {
		return false
	}
	_ = conn.Control(func(fd uintptr) { // if f is closed, ok stays false
		var fs unix.Statfs_t
		if unix.Fstatfs(int(fd), &fs) != nil {
			return
		}
		switch uint32(fs.Type) {
		case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
			const pastLastPage = 1 << 30
			ok = unix.SyncFileRange(int(fd), size+pastLastPage, 1, unix.SYNC_FILE_RANGE_WAIT_BEFORE) == nil
		}
	})
	return ok
}
