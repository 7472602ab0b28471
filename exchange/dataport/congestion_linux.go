package dataport

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// preferBBR changes a connection from CUBIC, the default of Linux, to BBR. On a long line CUBIC often
// ends its slow start after a few packets, and then needs many seconds to reach the line's rate.
// Nothing changes if the operator has chosen another algorithm, or if the kernel has no BBR.
func preferBBR(c net.Conn) {
	s, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		if now, _ := unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION); now == "cubic" {
			_ = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr")
		}
	})
}
