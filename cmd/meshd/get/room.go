package get

import (
	"fmt"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/mirror/hub"
)

// checkRoom returns an error if the missing files do not fit on the disk. tight is true if they fit
// only after the old files are deleted, and MakeRoom allows that.
func (m *Model) checkRoom(d *folder, s *stage, missing []hub.Listed, stale []string) (tight bool, err error) {
	free := s.free()
	if m.free != nil {
		free = m.free()
	}
	var need, old int64
	for _, f := range missing {
		need += max(0, inBlocks(f.Size)-s.usedBy(s.path(f))-s.usedBy(s.path(f)+partSuffix))
	}
	if need <= free {
		return false, nil
	}
	for _, name := range replaced(missing, stale) {
		old += s.usedBy(d.path(name))
	}
	fitsAlone := need-old <= free
	if m.MakeRoom {
		if fitsAlone {
			return true, nil
		}
		need -= old
	}
	err = fmt.Errorf("%w: %s needs %s, and %s are free", syscall.ENOSPC, d.dir, units.Rounded(need), units.Rounded(free))
	if fitsAlone {
		err = fmt.Errorf("%w; the old files are kept, unless --make-room allows deleting them first", err)
	}
	return false, &Error{Code: ExitDisk, Err: err}
}

// inBlocks rounds a size up to the usual block size.
func inBlocks(size int64) int64 { return (size + 4095) &^ 4095 }

// free returns how many bytes this user can write to the stage. A file system that reports no size
// counts as unlimited.
func (s *stage) free() int64 {
	var disk unix.Statfs_t
	if unix.Statfs(s.dir, &disk) != nil || disk.Blocks == 0 {
		return math.MaxInt64
	}
	blocks := disk.Bavail
	if os.Geteuid() == 0 {
		blocks = max(blocks, disk.Bfree)
	}
	return int64(min(float64(blocks)*float64(disk.Bsize), 1<<62))
}

// usedBy returns how many bytes the stage's file system would gain if a file were deleted.
func (s *stage) usedBy(path string) int64 {
	var dir, file unix.Stat_t
	if unix.Stat(s.dir, &dir) != nil || unix.Lstat(path, &file) != nil {
		return 0
	}
	if file.Mode&unix.S_IFMT != unix.S_IFREG || file.Nlink > 1 || file.Dev != dir.Dev {
		return 0
	}
	return inBlocks(file.Size)
}

// deleteFiles deletes files of the folder in the given order. It ignores directories.
func (d *folder) deleteFiles(names []string) error {
	for _, name := range names {
		if info, err := os.Lstat(d.path(name)); err != nil || info.IsDir() {
			continue
		}
		if err := os.Remove(d.path(name)); err != nil {
			return err
		}
	}
	return nil
}
