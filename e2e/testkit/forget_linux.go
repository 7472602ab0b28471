package testkit

import (
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Forget drops all packets that come for a TCP connection from now on, as a firewall does that has
// forgotten it. The connection has to use IPv4. Forget demands a TTL that no packet has, because
// recent kernels let only root attach a filter to a TCP socket.
func Forget(t testing.TB, c net.Conn) {
	t.Helper()
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255)
	})
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
}
