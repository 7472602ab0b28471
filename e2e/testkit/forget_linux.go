package testkit

import (
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Forget drops all packets that come for a TCP connection from now on, as a firewall does that has
// forgotten it.
func Forget(t testing.TB, c net.Conn) {
	t.Helper()
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
	})
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
}
