package node

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

func TestMain(m *testing.M) {
	testkit.ShareNoConnections()
	goleak.VerifyTestMain(m,
		goleak.IgnoreTopFunction("github.com/ipfs/go-log/v2/writer.(*MirrorWriter).logRoutine"),
	)
}

// testNode is a node in this process, on loopback and free ports.
type testNode struct {
	*node
	cfg  config.Config
	stop func() // stops the node and waits for its end; an error of the node fails the test
}

// testConfig returns the configuration of a node that finds other nodes quickly. key is the mesh
// key file, "" for none.
func testConfig(t *testing.T, key string) config.Config {
	c := config.Default()
	c.DataDir = t.TempDir()
	c.Mirror.Addr, c.Admin.Addr, c.Exchange.DataAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	c.P2P.Addrs, c.P2P.MeshKey = []string{"/ip4/127.0.0.1/tcp/0"}, key
	c.P2P.BootstrapInterval = 1500 * time.Millisecond
	c.Gossip.PresenceInterval = time.Second
	// After a minute or two the nodes would found a zone and stop for a restart, which launch leaves out.
	c.Topology.ZoneWindow = 24 * time.Hour
	c.DrainTimeout = 5 * time.Second
	c.Store.MinFree = -1
	c.Origin.SetupDir = t.TempDir() // nothing of this machine's /etc
	c.Origin.MirrorsFrom = nil
	return c
}

func newKey(t *testing.T) string {
	t.Helper()
	text, err := p2p.NewMeshKey()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "mesh.key")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// launch starts a node and waits until it is ready. If before is not nil, launch calls it with the
// node before that runs, so that a test can change the node.
func launch(t *testing.T, c config.Config, before func(*node)) *testNode {
	t.Helper()
	return launchProcess(t, newProcess(c), before)
}

// launchProcess is launch for a process that the test has changed.
func launchProcess(t *testing.T, p *process, before func(*node)) *testNode {
	t.Helper()
	n, err := openParts(context.Background(), p)
	if err != nil {
		t.Fatal(err)
	}
	if before != nil {
		before(n)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.runOnce(ctx) }()
	tn := &testNode{node: n, cfg: p.cfg}
	tn.stop = sync.OnceFunc(func() {
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Errorf("the node ended with %v", err)
			}
		case <-time.After(time.Minute):
			t.Error("the node does not end")
		}
	})
	t.Cleanup(tn.stop)
	eventually(t, "the node to be ready", func() bool { return n.readiness.check() == nil })
	return tn
}

// listenFor opens a socket for an address flag before the node starts, and returns its URL.
func (p *process) listenFor(t *testing.T, flag string) string {
	t.Helper()
	l, err := sockets.Listen(flag, "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p.sockets[flag] = l
	return "http://" + l.Addr().String()
}

var eventually = testkit.Eventually

func (n *testNode) path(name string) string { return inDataDir(&n.cfg, name) }

// peerAddr waits for the node's address. The file is missing while the node restarts in a new zone.
func (n *testNode) peerAddr(t *testing.T) string {
	t.Helper()
	var raw []byte
	eventually(t, config.PeerAddrFile, func() bool {
		var err error
		raw, err = os.ReadFile(filepath.Join(n.cfg.DataDir, config.PeerAddrFile))
		return err == nil
	})
	return strings.TrimSpace(string(raw))
}

// zones returns the number of connected members by zone, as text.
func (n *testNode) zones() string {
	count := make(map[string]int)
	for _, m := range n.mesh.topology.Members() {
		if m.Connected {
			count[m.Zone]++
		}
	}
	return fmt.Sprint(count)
}

func (n *testNode) adminURL(path string) string {
	return "http://" + n.listeners.admin.Addr().String() + path
}

func (n *testNode) mirrorURL(path string) string {
	return "http://" + n.listeners.mirror.Addr().String() + path
}

func get(t *testing.T, url string) (int, []byte) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("GET %s: %v", url, err)
	}
	return resp.StatusCode, body
}

// pushRandom pushes a blob of random bytes, equal for equal seeds, and returns its path at a
// mirror.
func pushRandom(t *testing.T, reg *origintest.Registry, size int, seed byte) (path string, data []byte) {
	t.Helper()
	data = make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(data) //nolint:errcheck // never fails
	return "/v2/a/b/blobs/" + reg.PushBlob(data).String() + "?ns=registry.test", data
}
