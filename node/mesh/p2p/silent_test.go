package p2p

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

func TestHostIsAwayOnlyAfterAnUnansweredDial(t *testing.T) {
	near, far := tcpstate.State{Silence: time.Hour}, tcpstate.State{Silence: time.Hour, RTT: time.Second}
	for _, row := range []struct {
		name   string
		state  tcpstate.State
		dialed time.Duration
		heard  bool
		want   time.Duration
	}{
		{"the dial has just begun", near, dialTime / 2, false, 0},
		{"the dial gets no answer", near, dialTime, false, time.Hour},
		{"the same from far away", far, dialTime, false, 0},
		{"pieces come", near, fullLinkTime / 2, true, 0},
		{"only pieces come, for long", near, fullLinkTime, true, time.Hour},
	} {
		if got := awayFor(row.state, row.dialed, row.heard); got != row.want {
			t.Errorf("%s: away for %v, want %v", row.name, got, row.want)
		}
	}
}

func TestEagerDialEndsAtARefusal(t *testing.T) {
	// The local port of a connection is taken, and nobody listens on it.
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
	_, err = eagerDialer{}.DialContext(network.WithForceDirectDial(t.Context(), replaceSilent), "tcp", c.LocalAddr().String())
	if err == nil || strings.Count(err.Error(), "refused") == eagerTries {
		t.Errorf("all attempts were made: %v", err)
	}
}
