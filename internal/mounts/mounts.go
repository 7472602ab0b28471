// Package mounts notices when the host replaces a folder that is mounted into a container.
//
// A mount stays with the old folder, so the container never sees the new one. Only a restart of the
// container mounts the new folder.
package mounts

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"github.com/meshd-project/meshd/internal/sleep"
)

// checkInterval is how often Folders.Watch reads the table of mounts.
const checkInterval = 5 * time.Second

// Folders are folders that this process reaches through bind mounts. It is safe for concurrent use.
type Folders struct {
	table  func() ([]*procfs.MountInfo, error)
	mounts map[string]*procfs.MountInfo // as they were at the start, by the folder's path
}

// Find returns those of paths that are folders at or below a bind mount. Without /proc there are none.
func Find(paths ...string) Folders { return find(procfs.GetMounts, paths) }

func find(table func() ([]*procfs.MountInfo, error), paths []string) Folders {
	f := Folders{table: table, mounts: make(map[string]*procfs.MountInfo)}
	all, _ := table()
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			continue // every edit may replace a file
		}
		if m := mountOf(path, all); m != nil && !isSystemMount(m, path) {
			f.mounts[path] = m
		}
	}
	return f
}

// isSystemMount reports whether m is a whole file system, or a top-level folder above path. Hosts with
// ostree or btrfs mount /etc like that, and may rename its source. A restart would not change the mount.
func isSystemMount(m *procfs.MountInfo, path string) bool {
	return m.Root == "/" || filepath.Dir(m.MountPoint) == "/" && m.MountPoint != filepath.Clean(path)
}

// mountOf returns the nearest mount at or above path, or nil if that is the root file system.
func mountOf(path string, all []*procfs.MountInfo) (nearest *procfs.MountInfo) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	for _, m := range all {
		if !strings.HasPrefix(path+"/", m.MountPoint+"/") {
			continue
		}
		if nearest == nil || len(m.MountPoint) >= len(nearest.MountPoint) {
			nearest = m
		}
	}
	return nearest
}

// Replaced returns a folder that the host has renamed or deleted since Find, or "" if there is none.
// The kernel shows both as a change of the mount's root. A mount that is gone hides nothing any more.
func (f Folders) Replaced() string {
	all, err := f.table()
	if err != nil {
		return ""
	}
	for path, before := range f.mounts {
		moved := func(m *procfs.MountInfo) bool {
			return m.MountID == before.MountID && m.MountPoint == before.MountPoint && m.Root != before.Root
		}
		if slices.ContainsFunc(all, moved) {
			return path
		}
	}
	return ""
}

// Watch calls run with a context that ends when the host replaces one of the folders. In that case
// the error includes a ReplacedError.
func (f Folders) Watch(ctx context.Context, run func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	var replaced error
	var watching sync.WaitGroup
	watching.Go(func() {
		for len(f.mounts) > 0 && sleep.For(ctx, checkInterval) {
			if path := f.Replaced(); path != "" {
				replaced = ReplacedError(path)
				stop()
			}
		}
	})
	err := run(ctx)
	stop()
	watching.Wait()
	if replaced != nil {
		return errors.Join(replaced, err)
	}
	return err
}

// ReplacedError is the error of a process that exits because the host has replaced this folder.
type ReplacedError string

// Error implements error.
func (e ReplacedError) Error() string {
	return "the host has replaced " + string(e) + ": exiting, so that a restart mounts the new folder"
}
