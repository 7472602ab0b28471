package dataport

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sys/unix"
)

// The buffer is large before any piece has come, and a short answer still wakes the receiver.
func TestNewLineHasLargeReceiveBuffer(t *testing.T) {
	s := httptest.NewServer(http.NotFoundHandler())
	defer s.Close()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	var ls lines
	defer ls.closeIdle()
	resp, err := ls.roundTrip(req, lineKey{}, func(context.Context, peer.ID) (net.Conn, error) { return conn, nil })
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	var size int
	withSocket(conn, func(fd int) { size, err = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF) })
	if err != nil || size < firstBuffer {
		t.Errorf("the receive buffer holds %d bytes, want at least %d: %v", size, firstBuffer, err)
	}
	if got := wakeSizeOf(t, conn); got != 1 {
		t.Errorf("the socket waits for %d bytes, want 1", got)
	}
}
