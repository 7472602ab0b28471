//go:build !linux

package tcpstate

import "net"

// ofSocket returns the state of a connection. On this system ok is always false.
func ofSocket(net.Conn) (s State, ok bool) { return State{}, false }
