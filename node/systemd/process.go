package systemd

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// firstFD is the first descriptor that systemd passes, see sd_listen_fds(3).
const firstFD = 3

var errWrapped = errors.New("ExecStart runs a wrapper that stays the parent of meshd: let it start meshd with exec")

// startedBySystemd reports whether this is the process that systemd has started for ExecStart.
func startedBySystemd() bool {
	if pid := os.Getenv("SYSTEMD_EXEC_PID"); pid != "" { // since systemd 248
		return pid == strconv.Itoa(os.Getpid())
	}
	parent := os.Getppid()
	return parent == 1 || os.Getenv("MANAGERPID") == strconv.Itoa(parent)
}

// passedFiles returns the sockets that systemd has passed to the service, and hides them from
// child processes. A socket is nil if a wrapper has closed or replaced it.
//
// LISTEN_PID says nothing about that: a wrapper may pass the sockets to its child, or close them
// before an exec.
func passedFiles() map[string]*os.File {
	names := os.Getenv("LISTEN_FDNAMES")
	if names == "" {
		return nil
	}
	files := make(map[string]*os.File)
	for i, name := range strings.Split(names, ":") {
		fd := firstFD + i
		files[name] = nil
		if isPassedSocket(fd, name) {
			syscall.CloseOnExec(fd)
			files[name] = os.NewFile(uintptr(fd), name)
		}
	}
	for _, name := range []string{"LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"} {
		_ = os.Unsetenv(name)
	}
	return files
}

// isPassedSocket reports whether a descriptor is an inherited socket that fits its name.
func isPassedSocket(fd int, name string) bool {
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
	if err != nil || flags&unix.FD_CLOEXEC != 0 { // Go sets that flag on all that it opens
		return false
	}
	addr, _ := unix.Getsockname(fd)
	switch addr.(type) {
	case *unix.SockaddrInet4, *unix.SockaddrInet6:
		listens, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
		return err == nil && (listens != 0) == strings.HasPrefix(name, listenerPrefix)
	}
	return false
}
