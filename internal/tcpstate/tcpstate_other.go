//go:build !linux

package tcpstate

import "net"

// Of returns the state of a connection. On this system ok is always false.
func Of(net.Conn) (s State, ok bool) { return State{}, false }
