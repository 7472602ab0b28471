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

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/mirror/hub"
)

// stage is the directory in which the new files of a model stay until all are complete. One process
// at a time has it open. It contains:
//
//	lock    the file that this process has locked
//	files/  complete files and parts, named by hashes of the repository and of path and digest
//	tmp/    during folder.install, the new folder or the old files of an existing one
type stage struct {
	dir    string
	lock   *os.File
	prefix string // of the files of the repository that is being downloaded
}

// stageDir returns where the stage for a target is. A target that does not exist is staged beside
// its path. An existing target is staged inside itself, because it may be a mount point or have a
// read-only parent. The exception is a download that this user began before the target was
// created.
func stageDir(target string) string {
	beside := target + partSuffix
	info, err := os.Lstat(beside)
	isDir := err == nil && info.IsDir()
	if !exists(target) && (isDir || errors.Is(err, fs.ErrNotExist)) {
		return beside
	}
	if isDir && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid() {
		return beside
	}
	if inside := filepath.Join(target, ownDir, "part"); canWrite(inside) {
		return inside
	}
	// ownDir may belong to another user.
	return filepath.Join(target, fmt.Sprintf("%s-%d", partSuffix, os.Geteuid()))
}

// canWrite reports whether this user can write to a directory, or create it.
func canWrite(dir string) bool {
	err := unix.Access(dir, unix.W_OK)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		return canWrite(parent)
	}
	return err == nil
}

// openStage opens the stage for a target, or returns errLocked.
func openStage(target, repository string) (s *stage, err error) {
	for range 3 { // a process that is just ending may remove the directory under us
		s = &stage{dir: stageDir(target), prefix: fmt.Sprintf("%.8x-", sha256.Sum256([]byte(repository)))}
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
	return filepath.Join(s.files(), s.prefix+fmt.Sprintf("%x", sha256.Sum256([]byte(f.SHA256+f.Git+f.Path))))
}

// keepOnly deletes what earlier runs have left of this repository, except for the given files and
// their parts.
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
		if name, _, _ := strings.Cut(e.Name(), "."); strings.HasPrefix(name, s.prefix) && !keep[name] {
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
