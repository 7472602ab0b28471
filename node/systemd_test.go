package node

import (
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"
)

// listenAsSystemd makes a notification socket and returns a function that waits for the next
// message.
func listenAsSystemd(t *testing.T) (next func() string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return func() string {
		t.Helper()
		if err := conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		buf := make([]byte, 100)
		n, err := conn.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		return string(buf[:n])
	}
}

func TestSystemdLearnsWhenTheMirrorAnswersAndWhenItStops(t *testing.T) {
	next := listenAsSystemd(t)
	n := launch(t, testConfig(t, ""), nil)
	if got := next(); got != "READY=1" {
		t.Fatalf("the first message is %q", got)
	}
	if status, _ := get(t, n.mirrorURL("/v2/")); status != http.StatusUnauthorized { // it asks for a login
		t.Errorf("the mirror answers with %d after READY=1", status)
	}
	n.stop()
	if got := next(); got != "STOPPING=1" {
		t.Errorf("the second message is %q", got)
	}
}

// A node that restarts in another zone sends systemd no STOPPING=1, because systemd counts a
// service that is stopping as gone. It sends READY=1 again, for which docker waits at boot.
func TestZoneChangeIsNoStopForSystemd(t *testing.T) {
	next := listenAsSystemd(t)
	n := launch(t, testConfig(t, ""), func(n *node) { n.restarter.nextZone.Store(new("fra2")) })
	n.restarter.restart()
	n.stop()
	launch(t, testConfig(t, ""), nil)
	for i := range 2 {
		if got := next(); got != "READY=1" {
			t.Errorf("message %d is %q", i+1, got)
		}
	}
}

func TestNodeRunsWithoutItsNotificationSocket(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "gone"))
	launch(t, testConfig(t, ""), nil)
}
