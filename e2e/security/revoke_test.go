package security

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/member"
	"github.com/meshd-project/meshd/exchange/control"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/meshproto"
)

// The operator revokes one of four nodes while all of them pull. The other nodes close their
// connections with it, refuse it on all protocols, and exchange no pieces with it. They still do
// so after a restart, and so does a node that joins later. All pulls succeed; the revoked node
// reads from the registry.
func TestRevokedNodeIsCutOff(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := revocableMesh(t, harness.SeedIn("a"), harness.NodeIn("a"), harness.NodeIn("b"), harness.NodeIn("b"))
	bad, honest := m.Nodes[3], m.Nodes[:3]
	badID := bad.Status(t).PeerID
	ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
	defer cancel()
	img := m.Registry.PushImage(t, "library/under-pull", 7, 24*harness.MiB, 8*harness.MiB)
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{Rate: 8 * harness.MiB}) // about 4 s
	pulls := []func() error{func() error {
		if err := m.WaitSent(ctx, t, img.Size/5); err != nil {
			return err
		}
		return revoke(t, m, honest[0], badID)
	}}
	for _, n := range m.Nodes {
		pulls = append(pulls, func() error { return harness.HTTPPull(ctx, n.Mirror(), img) })
	}
	harness.Concurrently(t, pulls...)
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{})
	waitCut(t, badID, bad, honest...)
	checkNoExchange(ctx, t, m, 20, bad, honest...)
	checkConnectionsRefused(ctx, t, m, bad, honest...)

	for _, n := range m.Nodes {
		n.Kill()
	}
	for _, n := range m.Nodes {
		n.Start(t)
	}
	late := &harness.Node{Mesh: m, Host: m.Net.Host(9), Zone: "b", Dir: filepath.Join(m.Dir, "late")}
	late.Start(t)
	honest = append(slices.Clone(honest), late)
	waitCut(t, badID, bad, honest...)
	checkNoExchange(ctx, t, m, 30, bad, honest...)
	checkConnectionsRefused(ctx, t, m, bad, honest...)
}

// revocableMesh starts a mesh whose nodes can be revoked with an operator key, which is in the
// mesh's directory. Its bootstrap file lists all nodes, so a node that joins later contacts the
// revoked one too.
func revocableMesh(t *testing.T, specs ...harness.NodeSpec) *harness.Mesh {
	t.Helper()
	m := harness.PrepareMesh(t)
	key, public := filepath.Join(m.Dir, "operator.key"), filepath.Join(m.Dir, "operator.pub")
	text, err := exec.Command(harness.Meshd(t), "key", "operator").Output()
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(key, text, 0o600))
	text, err = exec.Command(harness.Meshd(t), "key", "public", key).Output()
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(public, text, 0o644))
	m.Flags = []string{"--operator-public", public}
	m.Start(t, specs...)
	var ways []byte
	for _, n := range m.Nodes {
		addr, err := os.ReadFile(filepath.Join(n.Dir, "peer.addr"))
		harness.Must(t, err)
		ways = append(append(ways, addr...), '\n')
	}
	harness.Must(t, os.WriteFile(m.BootstrapFile(), ways, 0o600))
	return m
}

// revoke runs `meshd revoke` at one node, to revoke the node whose peer id is id.
func revoke(t *testing.T, m *harness.Mesh, at *harness.Node, id string) error {
	t.Helper()
	out, err := exec.Command(harness.Meshd(t), "revoke", id, "--operator-key", filepath.Join(m.Dir, "operator.key"),
		"--admin-addr", at.Admin(), "--data-dir", at.Dir).CombinedOutput()
	if err != nil {
		return fmt.Errorf("meshd revoke: %w: %s", err, out)
	}
	return nil
}

// waitCut waits until the honest nodes are connected to each other and do not list the bad one any
// more, and the bad one has no connections.
func waitCut(t *testing.T, badID string, bad *harness.Node, honest ...*harness.Node) {
	t.Helper()
	members := func(n *harness.Node) (ids []string, connected int, err error) {
		var list []struct {
			PeerID    string `json:"peer_id"`
			Connected bool   `json:"connected"`
		}
		err = harness.GetJSON("http://"+n.Admin()+"/v1/peers", &list)
		for _, p := range list {
			ids = append(ids, p.PeerID)
			if p.Connected {
				connected++
			}
		}
		return ids, connected, err
	}
	for _, n := range honest {
		n.WaitFor(t, "a mesh without the revoked node", time.Minute, func() error {
			ids, connected, err := members(n)
			if err == nil && (slices.Contains(ids, badID) || connected != len(honest)-1) {
				err = fmt.Errorf("%d connected of %v", connected, ids)
			}
			return err
		})
	}
	bad.WaitFor(t, "an end of its connections", time.Minute, func() error {
		_, connected, err := members(bad)
		if err == nil && connected > 0 {
			err = fmt.Errorf("%d connected", connected)
		}
		return err
	})
}

// checkNoExchange checks that the bad node and the honest ones exchange no bytes. The honest nodes
// pull one image and the bad node another, and then each side pulls the image of the other. The
// registry has to send both images to both sides.
func checkNoExchange(ctx context.Context, t *testing.T, m *harness.Mesh, seed int64, bad *harness.Node, honest ...*harness.Node) {
	t.Helper()
	theirs := m.Registry.PushImage(t, fmt.Sprint("library/theirs-", seed), seed, 8*harness.MiB, 3*harness.MiB)
	its := m.Registry.PushImage(t, fmt.Sprint("library/its-", seed), seed+1, 8*harness.MiB, 3*harness.MiB)
	sent, before, races := m.Registry.Proxy.Counts().BlobBytes, bad.Status(t), m.Races(t)
	honestPull := func(img *harness.Image) {
		t.Helper()
		var pulls []func() error
		for _, n := range honest {
			pulls = append(pulls, func() error { return harness.HTTPPull(ctx, n.Mirror(), img) })
		}
		harness.Concurrently(t, pulls...)
	}
	honestPull(theirs)
	harness.Must(t, harness.HTTPPull(ctx, bad.Mirror(), its))
	honestPull(its)
	harness.Must(t, harness.HTTPPull(ctx, bad.Mirror(), theirs))
	after := bad.Status(t)
	in, out := after.BytesIn.Minus(before.BytesIn), after.BytesOut.Minus(before.BytesOut)
	if in.Zone+in.OtherZone > 0 || out.Zone+out.OtherZone > 0 {
		t.Errorf("the revoked node took %d bytes from members and gave them %d", in.Zone+in.OtherZone, out.Zone+out.OtherZone)
	}
	want := 2 * (theirs.Size + its.Size)
	lost := m.Races(t).Since(races).Lost(theirs.Size)
	if got := m.Registry.Proxy.Counts().BlobBytes - sent; float64(got-lost) > harness.MaxCopies*float64(want) {
		t.Errorf("the registry sent %d bytes, want %d: each image once to the mesh and once to the revoked node", got, want)
	}
}

// checkConnectionsRefused checks that the honest nodes refuse connections from a host that has the
// bad node's identity and the mesh key. They have to accept the same connections from a host with
// a new identity, or else the test would prove nothing.
func checkConnectionsRefused(ctx context.Context, t *testing.T, m *harness.Mesh, bad *harness.Node, honest ...*harness.Node) {
	t.Helper()
	f, err := os.Open(filepath.Join(m.Dir, "mesh.key"))
	harness.Must(t, err)
	defer f.Close()
	psk, err := pnet.DecodeV1PSK(f)
	harness.Must(t, err)
	raw, err := os.ReadFile(filepath.Join(bad.Dir, "identity.key"))
	harness.Must(t, err)
	badKey, err := crypto.UnmarshalPrivateKey(raw)
	harness.Must(t, err)
	newKey, _, err := crypto.GenerateEd25519Key(rand.Reader)
	harness.Must(t, err)
	piece := wire.PiecePath(digest.FromString("nobody has this"), 0)
	for _, n := range honest {
		addr, err := os.ReadFile(filepath.Join(n.Dir, "peer.addr"))
		harness.Must(t, err)
		to, err := peer.AddrInfoFromString(strings.TrimSpace(string(addr)))
		harness.Must(t, err)
		for _, p := range []protocol.ID{control.Protocol, "/meshd/kad/" + meshproto.Version, "/meshd/records/" + meshproto.Version, "/meshd/hello/" + meshproto.Version, "/meshsub/1.2.0"} {
			if err := speak(ctx, newKey, psk, *to, p); err != nil {
				t.Errorf("%s refuses a member on %s: %v", n.Name, p, err)
			}
			if err := speak(ctx, badKey, psk, *to, p); err == nil {
				t.Errorf("%s accepts %s from the revoked node", n.Name, p)
			}
		}
		port, err := member.DataTransport(badKey, to.ID)
		harness.Must(t, err)
		resp, err := (&http.Client{Transport: port}).Get("https://" + n.Host + ":65004" + piece)
		var op *net.OpError // a TLS alert, unless the connection is reset before it arrives
		switch {
		case err == nil:
			resp.Body.Close()
			t.Errorf("the data port of %s answers the revoked node with %s", n.Name, resp.Status)
		case !(errors.As(err, &op) && op.Op == "remote error" || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF)):
			t.Errorf("the data port of %s does not refuse the revoked node: %v", n.Name, err)
		}
		port.CloseIdleConnections()
	}
}

// speak connects to a node as the peer whose identity is key, and opens a stream of protocol p. It
// returns nil if the node accepts the stream.
func speak(ctx context.Context, key crypto.PrivKey, psk pnet.PSK, to peer.AddrInfo, p protocol.ID) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	h, err := member.NewHost(key, psk)
	if err != nil {
		return err
	}
	defer h.Close()
	if err := h.Connect(ctx, to); err != nil {
		return err
	}
	s, err := h.NewStream(ctx, to.ID, p)
	if err != nil {
		return err
	}
	return s.Close()
}
