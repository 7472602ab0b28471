package setup

import (
	"io/fs"
	"os"
	"syscall"
)

// access is the owner and the mode of a file.
type access struct {
	uid, gid int
	mode     fs.FileMode
}

// onlyFor returns the access to a secret of one user.
func onlyFor(uid int) *access { return &access{uid, os.Getegid(), 0o600} }

// accessOf returns the access to the first of the files that exists, or else that of a new file.
func accessOf(files ...string) *access {
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			return accessIn(info)
		}
	}
	return &access{os.Geteuid(), os.Getegid(), 0o644}
}

func accessIn(info fs.FileInfo) *access {
	owner := info.Sys().(*syscall.Stat_t)
	return &access{int(owner.Uid), int(owner.Gid), info.Mode().Perm()}
}

func (a *access) apply(f *os.File) error {
	if a.uid != os.Geteuid() || a.gid != os.Getegid() {
		if err := f.Chown(a.uid, a.gid); err != nil {
			return err
		}
	}
	return f.Chmod(a.mode)
}
