package dataport

import (
	"net"

	"golang.org/x/sys/unix"
)

// preferBBR changes a connection from CUBIC, the default of Linux, to BBR. On a link with a long
// round trip CUBIC often ends its slow start after a few packets, and then needs many seconds to
// reach the link's rate. Nothing changes if the operator has chosen another algorithm, or if the
// kernel has no BBR.
func preferBBR(c net.Conn) {
	withSocket(c, func(fd int) {
		if now, _ := unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION); now == "cubic" {
			_ = unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr")
		}
	})
}
