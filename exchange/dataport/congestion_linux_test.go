package dataport

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyCubicGivesWayToBBR(t *testing.T) {
	for before, want := range map[string]string{"cubic": "bbr", "reno": "reno"} {
		t.Run(before, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			c, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			raw, err := c.(*net.TCPConn).SyscallConn()
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{want, before} {
				_ = raw.Control(func(fd uintptr) { err = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, name) })
				if err != nil {
					t.Skipf("this kernel or user has no %s: %v", name, err)
				}
			}
			preferBBR(c)
			var got string
			_ = raw.Control(func(fd uintptr) { got, err = unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION) })
			if got != want {
				t.Errorf("the connection uses %q, want %s; error %v", got, want, err)
			}
		})
	}
}
