// Package fileperm reads the files that an operator gives to a node or that the node wrote itself.
// It refuses a file whose permissions let other users of the machine read a secret, or change what
// the node trusts, and its errors name the chmod command that corrects them.
package fileperm

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/textfile"
)

// maxSecret is the maximum size of a file with a secret, in bytes.
const maxSecret = 64 << 10

// ReadSecret reads a file with a secret that the operator gives. The file's group may read it, as
// with systemd's credentials and with Kubernetes secrets that have an fsGroup; others must have no
// access.
func ReadSecret(path string) ([]byte, error) { return readSecret(path, 0o027) }

// ReadOwnSecret reads a file with a secret that the node wrote itself. It fails if the file's
// permissions give other users any access.
func ReadOwnSecret(path string) ([]byte, error) { return readSecret(path, 0o077) }

// OwnSecret reads a secret that the node keeps for itself. If the file does not exist, it writes a new one
// there. If the disk is full, that lasts for this run only.
func OwnSecret(path string, create func() ([]byte, error)) ([]byte, error) {
	raw, err := ReadOwnSecret(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return raw, err
	}
	if raw, err = create(); err != nil {
		return nil, err
	}
	return raw, atomicfile.WriteIfRoom(path, raw, 0o600)
}

// ReadCredentials reads a text file of at most limit bytes with a login or a private key. The
// file's group may have read access if it is root's group or one of this process's groups:
// Kubernetes gives secrets mode 0640 if the pod has an fsGroup. Everybody else must have no
// access.
func ReadCredentials(path string, limit int64) ([]byte, error) {
	f, info, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	forbidden := fs.FileMode(0o077)
	if ownGroup(info) {
		forbidden = 0o037
	}
	if mode := info.Mode().Perm(); mode&forbidden != 0 {
		return nil, fmt.Errorf("%s is open to others (mode %#o): want 0600, or 0640 with a group of this process (chmod 600 %s)", path, mode, path)
	}
	return readText(f, info, path, limit)
}

// ownGroup reports whether a file belongs to root's group or to a group of this process.
func ownGroup(info fs.FileInfo) bool {
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return false
	}
	groups, _ := os.Getgroups() // after an error, the main group alone counts
	return owner.Gid == 0 || int(owner.Gid) == os.Getegid() || slices.Contains(groups, int(owner.Gid))
}

// readSecret reads a small file. It fails if the file has any of the permission bits in forbidden.
func readSecret(path string, forbidden fs.FileMode) ([]byte, error) {
	f, info, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	switch mode := info.Mode().Perm(); {
	case mode&forbidden != 0 && !Shielded(path):
		return nil, fmt.Errorf("%s is open to others (mode %#o): want 0600 (chmod 600 %s)", path, mode, path)
	case info.Size() > maxSecret:
		return nil, fmt.Errorf("%s has %d bytes: want at most %d", path, info.Size(), maxSecret)
	}
	return io.ReadAll(io.LimitReader(f, maxSecret))
}

// ReadTrusted reads a text file of at most limit bytes whose content the node trusts. It fails if
// users other than the owner may change the file; all may read it.
func ReadTrusted(path string, limit int64) ([]byte, error) {
	f, info, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if mode := info.Mode().Perm(); mode&0o022 != 0 && !Shielded(path) {
		return nil, fmt.Errorf("%s may be changed by others (mode %#o): chmod 644 %s", path, mode, path)
	}
	return readText(f, info, path, limit)
}

// readText reads a text file of at most limit bytes.
func readText(f io.Reader, info fs.FileInfo, path string, limit int64) ([]byte, error) {
	if info.Size() > limit {
		return nil, fmt.Errorf("%s: more than %d bytes", path, limit)
	}
	raw, err := io.ReadAll(io.LimitReader(f, limit))
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReadText reads a text file of at most limit bytes, whatever its permissions.
func ReadText(path string, limit int64) ([]byte, error) {
	f, info, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readText(f, info, path, limit)
}

// open opens a regular file. It refuses a named pipe, because reading from one would block until somebody
// writes to it.
func open(path string) (*os.File, fs.FileInfo, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, Explain(err)
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a file", path)
	}
	if err != nil {
		_ = f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

// Explain adds to a permission error that the file, or its directory, belongs to another user, and
// what to do. That is common for files that root has copied to a host, and for a data directory in
// which meshd once ran as root. For these, Explain suggests a command that gives them to this
// user. It does not for the files of a service user, who has to keep them. Explain returns other
// errors unchanged.
func Explain(err error) error {
	var at *fs.PathError
	if !errors.Is(err, fs.ErrPermission) || !errors.As(err, &at) {
		return err
	}
	path, command := at.Path, "chown"
	info, statErr := os.Stat(path)
	for errors.Is(statErr, fs.ErrPermission) && path != filepath.Dir(path) {
		path, command = filepath.Dir(path), "chown -R"
		info, statErr = os.Stat(path)
	}
	if statErr != nil {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || int(owner.Uid) == os.Geteuid() {
		return err
	}
	self, other := userName(os.Geteuid()), userName(int(owner.Uid))
	if 0 < owner.Uid && owner.Uid < firstUser {
		return fmt.Errorf("%w: %s belongs to the service user %s; run meshd as that user (sudo -u %s), or with a copy that belongs to %s",
			err, path, other, other, self)
	}
	return fmt.Errorf("%w: it belongs to another user than %s (%s %s %s)", err, self, command, self, path)
}

// firstUser is the first user id of a person. Those below, except root's, are for services.
const firstUser = 1000

// userName returns the name of a user, or the number if there is no name.
func userName(id int) string {
	name := strconv.Itoa(id)
	if u, err := user.LookupId(name); err == nil {
		name = u.Username
	}
	return name
}

// Shielded reports whether a directory above a file keeps all other users out, so that the file's
// own permissions do not matter. That is so below /root and in most temporary directories.
func Shielded(path string) bool {
	path, err := filepath.EvalSymlinks(path)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	for err == nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o011 == 0 {
			return true
		}
	}
	return false
}
