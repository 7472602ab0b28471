package main

import (
	"net"
	"testing"
)

// A browser tries ::1 first. A program that listens there would learn the page's secret name.
func TestPageNeedsPortOnBothLoopbackAddresses(t *testing.T) {
	other, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		t.Skip("this host has no IPv6:", err)
	}
	defer other.Close()
	_, port, _ := net.SplitHostPort(other.Addr().String())
	if listeners, _, err := listenOnLocalhost(port); err == nil {
		t.Errorf("it listens at %s beside the other program", listeners[0].Addr())
	}
}
