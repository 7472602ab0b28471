package systemd

import (
	"errors"
	"net"
	"os"
	"syscall"
	"time"
)

// notifyTimeout is how long a message waits if systemd's queue is full.
const notifyTimeout = time.Second

// Notify sends a message and file descriptors to systemd, see sd_notify(3). It does nothing unless
// systemd has set NOTIFY_SOCKET.
func Notify(message string, fds ...int) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetWriteDeadline(time.Now().Add(notifyTimeout))
	raw, err := conn.SyscallConn() // WriteMsgUnix refuses a connected datagram socket
	if err != nil {
		return err
	}
	var rights []byte
	if len(fds) > 0 {
		rights = syscall.UnixRights(fds...)
	}
	var sendErr error
	err = raw.Write(func(fd uintptr) bool {
		sendErr = syscall.Sendmsg(int(fd), []byte(message), rights, nil, 0)
		return !errors.Is(sendErr, syscall.EAGAIN)
	})
	return errors.Join(err, sendErr)
}
