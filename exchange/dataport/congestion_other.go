//go:build !linux

package dataport

import "net"

// preferBBR does nothing.
func preferBBR(net.Conn) {}
