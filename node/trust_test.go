package node

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"

	"github.com/meshd-project/meshd/internal/fileperm/permtest"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/client"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/trust"
)

// newOperator makes an operator key, and a file with its public key.
func newOperator(t *testing.T) (ed25519.PrivateKey, string) {
	t.Helper()
	text, err := trust.NewOperatorKey()
	if err != nil {
		t.Fatal(err)
	}
	key, err := trust.ParseOperatorKey([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	public, err := trust.PublicText(key)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "operator.pub")
	if err := os.WriteFile(path, []byte(public), 0o644); err != nil {
		t.Fatal(err)
	}
	return key, path
}

// requestPiece requests a piece from the data port of a node, as the peer with the key. It returns
// the HTTP status, or refused if the node refuses the connection. The client sees a refusal as a
// TLS alert, or as a reset if that arrives first.
func requestPiece(t *testing.T, key crypto.PrivKey, to *testNode) int {
	t.Helper()
	identity, err := libp2ptls.NewIdentity(key)
	if err != nil {
		t.Fatal(err)
	}
	c := &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			conf, _ := identity.ConfigForPeer(to.mesh.host.ID())
			conf.NextProtos = []string{"http/1.1"}
			d := tls.Dialer{Config: conf}
			return d.DialContext(ctx, "tcp", to.listeners.data.Addr().String())
		},
	}}
	resp, err := c.Get("https://node/meshd/1/sha256:" + strings.Repeat("ab", 32) + "/0")
	var op *net.OpError
	switch {
	case errors.As(err, &op) && op.Op == "remote error", errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, io.EOF):
		return refused
	case err != nil:
		t.Fatal(err)
	}
	resp.Body.Close()
	return resp.StatusCode
}

const refused = 0

func connected(a, b *testNode) bool {
	return a.mesh.host.Network().Connectedness(b.mesh.host.ID()) == network.Connected
}

// threeNodes starts a mesh in which each node connects to both others. change is called with the
// configuration of each node i before that starts, and may edit it.
func threeNodes(t *testing.T, change func(i int, c *config.Config)) [3]*testNode {
	t.Helper()
	key := newKey(t)
	var nodes [3]*testNode
	for i := range nodes {
		c := testConfig(t, key)
		if i > 0 {
			c.P2P.Bootstrap = []string{nodes[0].peerAddr(t)}
		}
		change(i, &c)
		nodes[i] = launch(t, c, nil)
	}
	return nodes
}

// A revoked peer has no connections to members and gets no data, also after a restart of the
// members, and the members drop it from their lists. A newer list can admit it again; a list with
// the same serial has no effect.
func TestRevoke(t *testing.T) {
	operator, public := newOperator(t)
	nodes := threeNodes(t, func(_ int, c *config.Config) { c.P2P.OperatorPublic = public })
	a, b, bad := nodes[0], nodes[1], nodes[2]
	eventually(t, "a mesh of three", func() bool { return connected(a, b) && connected(a, bad) && connected(b, bad) })
	if got := requestPiece(t, bad.identity.key, a); got != http.StatusNotFound {
		t.Fatalf("a member requests a piece that does not exist: status %d", got)
	}
	admin, err := client.New(client.Config{Addr: a.listeners.admin.Addr().String(), OwnToken: a.path(config.AdminTokenFile)})
	if err != nil {
		t.Fatal(err)
	}
	put := func(serial uint64, peers ...peer.ID) error {
		raw, err := trust.List{Serial: serial, Peers: peers}.Sign(operator)
		if err != nil {
			t.Fatal(err)
		}
		return admin.Do(t.Context(), http.MethodPut, "/v1/revoked", api.RevokedList{List: string(raw)}, nil)
	}
	if err := put(1, bad.mesh.host.ID()); err != nil {
		t.Fatal(err)
	}
	for _, n := range []*testNode{a, b} {
		eventually(t, "the revoked peer to be disconnected", func() bool { return !connected(n, bad) && !n.identity.gate.Admits(bad.mesh.host.ID()) })
		eventually(t, "the revoked peer to be dropped from the members", func() bool {
			for _, m := range n.mesh.topology.Members() {
				if m.ID == bad.mesh.host.ID() {
					return false
				}
			}
			return true
		})
		if got := requestPiece(t, bad.identity.key, n); got != refused {
			t.Errorf("a revoked peer requests data: status %d", got)
		}
		err := bad.mesh.host.Connect(t.Context(), peer.AddrInfo{ID: n.mesh.host.ID(), Addrs: n.mesh.host.Addrs()})
		if err == nil && connected(n, bad) {
			t.Error("a revoked peer can connect")
		}
	}
	if err := put(1); err == nil || !strings.Contains(err.Error(), "not newer") {
		t.Errorf("a list with the same serial: %v", err)
	}
	c := b.cfg
	b.stop()
	b = launch(t, c, nil)
	if b.identity.gate.Admits(bad.mesh.host.ID()) {
		t.Error("the node forgets the revocation when it restarts")
	}
	if err := put(2); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the peer to return", func() bool { return connected(a, bad) })
}

// Only peers on the allow list can connect. The node applies changes of the list, but ignores an
// invalid one.
func TestAllowPeers(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "allow")
	write := func(text string) { // in one step, because the node may read the file at any time
		if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)); err != nil {
			t.Fatal(err)
		}
	}
	write("# nobody\n")
	nodes := threeNodes(t, func(i int, c *config.Config) {
		if i == 0 {
			c.P2P.AllowPeers = path
		}
	})
	a, b, c := nodes[0], nodes[1], nodes[2]
	eventually(t, "the first node to refuse the second", func() bool { return b.mesh.bootstrap != nil && !connected(a, b) })
	if got := requestPiece(t, b.identity.key, a); got != refused {
		t.Errorf("a peer that is not on the list requests data: status %d", got)
	}
	write(fmt.Sprintln(b.mesh.host.ID()))
	eventually(t, "the peer on the list to connect", func() bool { return connected(a, b) })
	write("hello\n")
	if err := c.mesh.host.Connect(t.Context(), peer.AddrInfo{ID: a.mesh.host.ID(), Addrs: a.mesh.host.Addrs()}); err == nil && connected(a, c) {
		t.Error("a peer that is not on the list can connect")
	}
	if !connected(a, b) {
		t.Error("an invalid list disconnects a peer")
	}
	write("")
	eventually(t, "the peer to be disconnected when it is off the list", func() bool { return !connected(a, b) })
}

func TestStartRefusesTrustFilesThatOthersCanChange(t *testing.T) {
	dir := permtest.SharedDir(t)
	_, public := newOperator(t)
	for _, row := range []struct {
		flag string
		set  func(c *config.Config, path string)
	}{
		{"--operator-public", func(c *config.Config, path string) { c.P2P.OperatorPublic = path }},
		{"--allow-peers", func(c *config.Config, path string) { c.P2P.AllowPeers = path }},
	} {
		path := copyFile(t, public, filepath.Join(dir, row.flag))
		if err := os.Chmod(path, 0o666); err != nil {
			t.Fatal(err)
		}
		c := testConfig(t, "")
		row.set(&c, path)
		if n, err := build(context.Background(), c); err == nil {
			n.close() //nolint:errcheck // it has failed already
			t.Errorf("%s: the node starts", row.flag)
		} else if !strings.Contains(err.Error(), row.flag) || !strings.Contains(err.Error(), "chmod 644") {
			t.Errorf("%v", err)
		}
	}
}
