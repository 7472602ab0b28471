package get

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/meshd-project/meshd/mirror/hub"
)

// stage is the directory in which the new files of a model stay until all are complete. One process
// at a time has it open. It contains:
//
//	lock    the file that this process has locked
//	files/  complete files and parts, each named by a hash of its path and digest
//	tmp/    during folder.install, the new folder or the old files of an existing one
type stage struct {
	dir  string
	lock *os.File
}

// stageDir returns where the stage for a target is. A target that does not exist is staged beside
// its path. An existing one may be a mount point or have a read-only parent, so it is staged inside,
// unless this user began the download before the target was created.
func stageDir(target string) string {
	beside := target + partSuffix
	if _, err := os.Lstat(target); errors.Is(err, fs.ErrNotExist) {
		return beside
	}
	if info, err := os.Lstat(beside); err == nil && info.IsDir() && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid() {
		return beside
	}
	return filepath.Join(target, ownDir, "part")
}

// openStage opens the stage for a target, or returns errLocked.
func openStage(target string) (s *stage, err error) {
	for range 3 { // a process that is just ending may remove the directory under us
		s = &stage{dir: stageDir(target)}
		if err = os.MkdirAll(s.dir, 0o777); err == nil {
			s.lock, err = openLocked(filepath.Join(s.dir, "lock"))
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return s, err
}

func (s *stage) files() string { return filepath.Join(s.dir, "files") }
func (s *stage) tmp() string   { return filepath.Join(s.dir, "tmp") }

// path returns where a file is staged.
func (s *stage) path(f hub.Listed) string {
	return filepath.Join(s.files(), fmt.Sprintf("%x", sha256.Sum256([]byte(f.SHA256+f.Git+f.Path))))
}

// keepOnly deletes what earlier runs have left, except for the given files and their parts.
func (s *stage) keepOnly(files []hub.Listed) error {
	if err := errors.Join(os.RemoveAll(s.tmp()), os.MkdirAll(s.files(), 0o777)); err != nil {
		return err
	}
	keep := map[string]bool{}
	for _, f := range files {
		keep[filepath.Base(s.path(f))] = true
	}
	left, err := os.ReadDir(s.files())
	for _, e := range left {
		if name, _, _ := strings.Cut(e.Name(), "."); !keep[name] {
			err = errors.Join(err, os.Remove(filepath.Join(s.files(), e.Name())))
		}
	}
	return err
}

// close unlocks the stage, and removes it unless it has something to resume.
func (s *stage) close() {
	_ = os.RemoveAll(s.tmp())
	_ = os.Remove(s.files())
	_ = os.Remove(s.lock.Name())
	_ = s.lock.Close()
	_ = os.Remove(s.dir)
}
