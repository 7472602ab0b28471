package p2p

import (
	"fmt"
	"net"
	"testing"
	"time"
)

// Only a host that comes again and again has the wrong key. It is forgotten once it stays away.
func TestStrangersAreHostsThatComeAgain(t *testing.T) {
	var s strangers
	now := time.Now()
	node, scan := &net.TCPAddr{IP: net.ParseIP("10.0.0.4"), Port: 4000}, &net.TCPAddr{IP: net.ParseIP("10.0.0.9")}
	s.note(scan, now)
	for i := range strangerTries {
		s.note(node, now.Add(time.Duration(i)*time.Second))
	}
	now = now.Add(strangerTries * time.Second)
	if got := fmt.Sprint(s.list(now)); got != "[10.0.0.4]" {
		t.Errorf("got %s", got)
	}
	if s.admit(node); len(s.list(now)) > 0 {
		t.Error("a host that has come with the mesh key still counts as one with another")
	}
	for i := range 2 * maxStrangers {
		s.note(&net.TCPAddr{IP: net.IPv4(10, 1, 0, byte(i))}, now)
	}
	if len(s.seen) > maxStrangers {
		t.Errorf("%d addresses are remembered", len(s.seen))
	}
	if s.forget(now.Add(2 * strangerAge)); len(s.seen) > 0 {
		t.Errorf("%d addresses are remembered for too long", len(s.seen))
	}
}
