//go:build linux

package worlds

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	diskSize    = 160 * mib // has room for diskMinFree and two copies of the catalog
	diskMinFree = 32 * mib

	// The program that fills a disk writes several times, and so also takes what the node frees.
	fillWrites = 6
	fillPause  = 50 * time.Millisecond
)

// disk is a small file system that a node shares with another program.
type disk struct {
	dir   string
	other *os.File // of that program
}

func mountDisk(t *testing.T, dir string) *disk {
	harness.SmallDisk(t, dir, fmt.Sprint("size=", diskSize))
	other, err := os.Create(filepath.Join(dir, "other"))
	harness.Must(t, err)
	t.Cleanup(func() { other.Close() })
	return &disk{dir: dir, other: other}
}

// fill takes all free space except for some bytes.
func (d *disk) fill(except int64) error {
	var taken int64
	for range fillWrites {
		var space unix.Statfs_t
		if err := unix.Statfs(d.dir, &space); err != nil {
			return err
		}
		// It takes small parts, because the node may be writing too.
		for free := int64(space.Bavail)*space.Bsize - except; free > 0; free -= mib {
			err := unix.Fallocate(int(d.other.Fd()), 0, taken, min(free, mib))
			if errors.Is(err, unix.ENOSPC) {
				break
			}
			if err != nil && !errors.Is(err, unix.EINTR) {
				return err
			}
			taken += mib
		}
		time.Sleep(fillPause)
	}
	return nil
}

// free gives back what fill has taken.
func (d *disk) free() error { return d.other.Truncate(0) }
