package setup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/internal/atomicfile"
)

// maxFile is the most bytes that a configuration file may have.
const maxFile = 1 << 20

// readFile returns the content of a file, nil if it does not exist. It follows symbolic links. A
// dangling link, and what is not a regular file, give an error: somebody has put it there for a
// reason.
func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if to, err := os.Readlink(path); err == nil {
			return nil, fmt.Errorf("%s: symbolic link to %s, which does not exist: %w", path, to, errUnchanged)
		}
		return nil, nil
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s: not a regular file: %w", path, errUnchanged)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxFile {
		return nil, fmt.Errorf("%s: more than %d bytes", path, maxFile)
	}
	if data == nil {
		data = []byte{}
	}
	return data, nil
}

// readTOML is readFile without a byte-order mark, which the clients skip.
func readTOML(path string) ([]byte, error) {
	data, err := readFile(path)
	return bytes.TrimPrefix(data, []byte(utf8Mark)), err
}

// writeFile replaces a file in one step, synced: after a crash it has the old content or the new.
// If a is nil, it keeps mode and owner of the old file, and a new file has mode 0644. It creates
// missing directories. If path is a symbolic link, the file that it points to is replaced.
func writeFile(path string, data []byte, a *access) error {
	path = target(path)
	if err := makeFolder(filepath.Dir(path)); err != nil {
		return err
	}
	return atomicfile.WriteWith(path, data, cmp.Or(a, accessOf(path)).apply)
}

// makeFolder creates a folder and its parents with mode 0755, whatever the umask is, because the
// node has to enter them.
func makeFolder(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeFolder(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}

// target resolves symbolic links.
func target(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}

// removeFile deletes a file, if it exists, and syncs the directory.
func removeFile(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// backUp copies a file to its backup, with mode and owner, because it may have secrets.
func backUp(path string) error {
	data, err := readFile(path)
	if err != nil {
		return err
	}
	if err := makeFolder(filepath.Dir(path)); err != nil {
		return err
	}
	return atomicfile.WriteWith(path+backupSuffix, data, accessOf(path).apply)
}

// hasPath reports whether one of paths leads to the same file as path.
func hasPath(paths []string, path string) bool {
	return slices.ContainsFunc(paths, func(p string) bool { return target(filepath.Clean(p)) == target(path) })
}
