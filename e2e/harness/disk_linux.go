package harness

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// SmallDisk mounts a tmpfs on dir until the test ends. options has the size.
func SmallDisk(t testing.TB, dir, options string) {
	t.Helper()
	if os.Getuid() != 0 {
		SkipOrFail(t, "a small disk needs root")
	}
	Must(t, os.MkdirAll(dir, 0o700))
	Must(t, unix.Mount("tmpfs", dir, "tmpfs", 0, options+",mode=700"))
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}
