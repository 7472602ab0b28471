package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// MayWriteIn reports whether this user may replace files in a folder, or may create the folder.
func MayWriteIn(dir string) bool {
	err := unix.Access(dir, unix.W_OK)
	if errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		return MayWriteIn(filepath.Dir(dir))
	}
	return os.Geteuid() == 0 || !errors.Is(err, fs.ErrPermission)
}
