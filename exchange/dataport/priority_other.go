//go:build !linux

package dataport

import (
	"net"
	"syscall"
)

// lowerPriority does nothing: sockets have no priority here.
func lowerPriority(net.Conn) {}

// setWakeSize does nothing.
func setWakeSize(syscall.Conn, int) bool { return false }

// restorePriority does nothing.
func restorePriority(net.Conn) {}
