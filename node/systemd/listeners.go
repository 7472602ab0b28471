package systemd

import (
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"time"
)

// listenerPrefix and a flag make the name of a listening socket. Its note is the flag's value.
const listenerPrefix = "listener-"

const portPoll = 10 * time.Millisecond

// TakeListeners returns the listening sockets of the previous process whose addresses are still
// wanted, and frees the ports of all others. The keys of both maps are flags.
func (s *Store) TakeListeners(wanted map[string]string) map[string]*net.TCPListener {
	if s == nil {
		return nil
	}
	listeners := make(map[string]*net.TCPListener)
	for name, f := range s.take(listenerPrefix) {
		flag := strings.TrimPrefix(name, listenerPrefix)
		var l net.Listener
		addr, err := os.ReadFile(s.path(name))
		if err == nil && string(addr) == wanted[flag] {
			l, _ = net.FileListener(f)
		}
		if tcp, ok := l.(*net.TCPListener); ok {
			listeners[flag] = tcp
		} else {
			s.discard(name, f) // the new address may have the same port
		}
		_ = f.Close()
	}
	return listeners
}

// KeepListener stores the TCP socket that listens on the address of a flag.
func (s *Store) KeepListener(flag, addr string, l net.Listener) error {
	tcp, ok := l.(*net.TCPListener)
	if s == nil || !ok {
		return nil
	}
	return s.put(listenerPrefix+flag, addr, tcp)
}

// ReleaseListener undoes KeepListener. The port then closes when this process closes the socket.
func (s *Store) ReleaseListener(flag string) {
	if s != nil {
		s.remove(listenerPrefix + flag)
	}
}

// awaitFreePort returns false if the port of a stored socket is still in use at the deadline. Only
// listening sockets have a port of their own.
func (s *Store) awaitFreePort(name string, deadline time.Time) bool {
	addr, err := os.ReadFile(s.path(name))
	if err != nil || !strings.HasPrefix(name, listenerPrefix) {
		return true
	}
	for isInUse(string(addr)) {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(portPoll)
	}
	return true
}

func isInUse(addr string) bool {
	l, err := net.Listen("tcp", addr)
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE)
}
