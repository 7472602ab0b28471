package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/config"
)

// launchWithRestarts is launch for a node that may restart in another zone. After a restart the
// fields of the testNode are still those of the node before it.
func launchWithRestarts(t *testing.T, c config.Config) *testNode {
	t.Helper()
	n, err := build(context.Background(), c)
	if err != nil {
		t.Fatal(err)
	}
	n.idlePoll, n.maxRestartDelay, n.zoneRetry = 10*time.Millisecond, time.Millisecond, 10*time.Millisecond
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.run(ctx) }()
	tn := &testNode{node: n, cfg: c}
	stopped := false
	tn.stop = func() {
		cancel()
		if stopped {
			return
		}
		stopped = true
		select {
		case err := <-done:
			if err != nil && !errors.Is(err, errStopped) { // it may be in the middle of a restart
				t.Errorf("the node ended with %v", err)
			}
		case <-time.After(time.Minute):
			t.Error("the node does not end")
		}
	}
	t.Cleanup(tn.stop)
	return tn
}

// zoneNow returns the zone of a node and where it comes from, as the admin API shows them. Both
// are "" while the node is not ready.
func (n *testNode) zoneNow(t *testing.T) (zone, source string) {
	if code, _ := get(t, n.adminURL("/readyz")); code != 200 {
		return "", ""
	}
	code, body := get(t, n.adminURL("/v1/status"))
	if code != 200 {
		return "", ""
	}
	var s api.Status
	if err := json.Unmarshal(body, &s); err != nil {
		t.Fatal(err)
	}
	return s.Zone, s.ZoneSource
}

// A node without a configured zone joins a configured zone close by before it serves clients, and
// again after a restart.
func TestJoinsTheZoneNearby(t *testing.T) {
	key := newKey(t)
	c := testConfig(t, key)
	c.Zone = "fra1"
	a := launch(t, c, nil)

	reg := origintest.Start(t)
	path, data := pushRandom(t, reg, 1<<20, 3)
	d := testConfig(t, key)
	d.P2P.Bootstrap = []string{a.peerAddr(t)}
	d.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	b := launchWithRestarts(t, d)
	if code, got := get(t, b.mirrorURL(path)); code != 200 || !bytes.Equal(got, data) {
		t.Errorf("the first pull: %d, %d bytes", code, len(got))
	}
	eventually(t, "b to be in the zone of a", func() bool {
		zone, source := b.zoneNow(t)
		return zone == "fra1" && source == "inferred"
	})
	eventually(t, "a to see b in its own zone", func() bool { return a.zones() == "map[fra1:1]" })
	if m := a.mesh.topology.Members()[0]; m.Coord == nil || !m.Inferred {
		t.Errorf("b does not advertise a coordinate and an inferred zone: %+v", m)
	}
	b.stop()

	d.P2P.Bootstrap = nil // without the mesh it uses the saved zone
	again := launchWithRestarts(t, d)
	eventually(t, "the saved zone", func() bool { zone, _ := again.zoneNow(t); return zone == "fra1" })
}

// A source of the zone that does not answer at the start is asked again.
func TestZoneSourceThatAnswersLate(t *testing.T) {
	c := testConfig(t, "")
	file := filepath.Join(t.TempDir(), "zone")
	c.ZoneFrom = "file:" + file
	n := launchWithRestarts(t, c)
	eventually(t, "a start without a zone", func() bool { _, source := n.zoneNow(t); return source == "none" })
	if err := os.WriteFile(file, []byte("fra7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the zone of the file", func() bool {
		zone, source := n.zoneNow(t)
		return zone == "fra7" && source == "file"
	})
}

// If no node has a configured zone, the nodes agree on a zone name, and restart in that zone.
func TestNodesAgreeOnAZone(t *testing.T) {
	key := newKey(t)
	var nodes []*testNode
	for i := range 3 {
		c := testConfig(t, key)
		c.Topology.ZoneWindow = 200 * time.Millisecond
		l, err := net.Listen("tcp", "127.0.0.2:0") // to reserve a port that stays the same over restarts
		if err != nil {
			t.Fatal(err)
		}
		c.P2P.Addrs = []string{fmt.Sprintf("/ip4/127.0.0.2/tcp/%d", l.Addr().(*net.TCPAddr).Port)}
		l.Close()
		if i > 0 {
			c.P2P.Bootstrap = []string{nodes[0].peerAddr(t)}
		}
		nodes = append(nodes, launchWithRestarts(t, c))
		eventually(t, "readiness", func() bool { zone, _ := nodes[i].zoneNow(t); return zone != "" })
	}
	eventually(t, "the same inferred zone on all nodes", func() bool {
		first, _ := nodes[0].zoneNow(t)
		for _, n := range nodes {
			if zone, source := n.zoneNow(t); zone != first || source != "inferred" || !strings.HasPrefix(zone, "auto-") {
				return false
			}
		}
		return true
	})
	for _, n := range nodes { // they find each other again after the restart
		eventually(t, "both other nodes", func() bool {
			_, body := get(t, n.adminURL("/v1/status"))
			var s api.Status
			return json.Unmarshal(body, &s) == nil && s.Peers == 2 && len(s.Zones) == 1 && s.Zones[0].Members == 2
		})
	}
}

// The restart in a new zone waits for running pulls, and no client sees an error.
func TestRestartInNewZoneWaitsForPulls(t *testing.T) {
	reg := origintest.Start(t)
	path, data := pushRandom(t, reg, 3<<20, 4)
	release := make(chan struct{})
	reg.Intercept(origintest.Blobs, origintest.Hold(release))
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	n := launchWithRestarts(t, c)
	pulled := make(chan []byte, 1)
	go func() {
		resp, err := http.Get(n.mirrorURL(path))
		if err != nil {
			t.Error(err)
			close(pulled)
			return
		}
		defer resp.Body.Close()
		got, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Error(err)
		}
		pulled <- got
	}()
	eventually(t, "the pull to begin", func() bool { return reg.Sent(origintest.Blobs).Bytes > 0 })
	n.restarter.changeZone("fra9")
	busy, cancel := context.WithTimeout(t.Context(), 20*n.idlePoll)
	defer cancel()
	if n.restarter.waitIdle(busy, n.blobs.exchange.Status) {
		t.Error("the node counts as idle during a pull")
	}
	if zone, _ := n.zoneNow(t); zone != "default" {
		t.Errorf("the node restarted in %q during a pull", zone)
	}
	close(release)
	if got := <-pulled; !bytes.Equal(got, data) {
		t.Errorf("got %d bytes of %d", len(got), len(data))
	}
	eventually(t, "the new zone", func() bool {
		if code, body := get(t, n.mirrorURL("/v2/")); code != 200 && code != 401 { // 401 asks for a token
			t.Errorf("a client was refused: %d %s", code, body)
		}
		zone, source := n.zoneNow(t)
		return zone == "fra9" && source == "inferred"
	})
	if code, got := get(t, n.mirrorURL(path)); code != 200 || !bytes.Equal(got, data) {
		t.Errorf("a pull after the restart: %d", code)
	}
}

// A connection that was accepted when the node restarts gets its response.
func TestRestartAnswersTheLastRequest(t *testing.T) {
	t.Run("admin", func(t *testing.T) {
		n := launch(t, testConfig(t, ""), nil)
		wantLastResponse(t, n.listeners.admin, "/healthz", n.servers.adminStopped, n.servers.finishAdmin)
	})
	t.Run("mirror", func(t *testing.T) {
		n := launch(t, testConfig(t, ""), nil)
		n.servers.serveClients()
		wantLastResponse(t, n.listeners.mirror, "/v2/", n.servers.mirrorStopped, n.servers.finishClients)
	})
}

// wantLastResponse connects to a server, and sends a request once finish has stopped that server.
func wantLastResponse(t *testing.T, l net.Listener, path string, stopped <-chan struct{}, finish func(context.Context)) {
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	want, _ := get(t, "http://"+l.Addr().String()+path) // the server accepts connections in their order

	var finished sync.WaitGroup
	defer finished.Wait()
	finished.Go(func() { finish(t.Context()) })
	<-stopped
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
	if response, err := io.ReadAll(conn); !bytes.HasPrefix(response, fmt.Appendf(nil, "HTTP/1.1 %d", want)) {
		t.Errorf("got %q, %v", response, err)
	}
}
