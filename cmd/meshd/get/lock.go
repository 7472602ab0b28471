package get

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/internal/sleep"
)

// lockEvery is the time between two tries to get a lock. A blocking flock could not be canceled.
const lockEvery = 100 * time.Millisecond

var errLocked = errors.New("another process is writing the target")

// openLocked opens or creates a file, and locks it until it is closed or the process ends.
func openLocked(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o666)
	if err != nil {
		return nil, err
	}
	if err := lock(f); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// lock locks f. It returns errLocked if another process holds the lock, or has renamed or removed
// the file since it was opened.
func lock(f *os.File) error {
	switch err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); {
	case errors.Is(err, unix.EWOULDBLOCK):
		return errLocked
	case err != nil:
		return &fs.PathError{Op: "lock", Path: f.Name(), Err: err}
	}
	opened, err := f.Stat()
	if err != nil {
		return err
	}
	if now, err := os.Lstat(f.Name()); err != nil || !os.SameFile(opened, now) {
		return errLocked
	}
	return nil
}

// waitFor repeats open for as long as it returns errLocked, and reports whether it had to wait.
func waitFor[T any](ctx context.Context, open func(string) (T, error), target string, note func(string)) (opened T, waited bool, err error) {
	for ; ; waited = true {
		if opened, err = open(target); !errors.Is(err, errLocked) {
			return opened, waited, err
		}
		if !waited {
			note("waiting for another process that writes " + target)
		}
		if !sleep.For(ctx, lockEvery) {
			return opened, true, ctx.Err()
		}
	}
}
