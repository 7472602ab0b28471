package harness

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/netsim/testbed"
)

// RegistryHost is the nodes' name for the registry. It is the default for requests without a
// registry name, such as those of dockerd.
const RegistryHost = "docker.io"

// Node is a meshd process with its addresses and its data directory. Tests can kill it and start
// it again.
type Node struct {
	*Process
	Mesh *Mesh
	Host string
	Dir  string
	Zone string
	seed bool

	Binary string // path of the program to run in place of meshd, unless it is ""
}

// Mirror returns the address from which clients pull.
func (n *Node) Mirror() string { return n.Host + ":65001" }

// Admin returns the address of the admin API.
func (n *Node) Admin() string { return n.Host + ":65002" }

// Start starts the node, for the first time or again, and waits until it is ready.
func (n *Node) Start(t testing.TB) {
	t.Helper()
	n.StartWithin(t, time.Minute)
}

// StartWithin is Start for a node that may take longer.
func (n *Node) StartWithin(t testing.TB, limit time.Duration) {
	t.Helper()
	n.launch(t)
	n.WaitFor(t, "readiness", limit, n.Ready)
}

// launch starts the node's process.
func (n *Node) launch(t testing.TB) {
	t.Helper()
	dir := n.Mesh.Dir
	if n.Mesh.Standalone {
		dir = ""
	}
	args := append(n.bed().Arguments(dir), "--registry", RegistryHost+"="+n.Mesh.Origin)
	args = append(args, n.Mesh.Flags...)
	if n.Mesh.FlagsOf != nil {
		args = append(args, n.Mesh.FlagsOf(n)...)
	}
	cmd := exec.Command(cmp.Or(n.Binary, Meshd(t)), args...)
	cmd.Env = append(os.Environ(), n.Mesh.Env...)
	n.Process = StartProcess(t, filepath.Base(n.Dir), cmd)
}

// bed returns what package testbed has to know of the node.
func (n *Node) bed() *testbed.Node {
	b := &testbed.Node{
		Zone: n.Zone, Seed: n.seed, Dir: n.Dir, HTTP: HTTPClient,
		Mirror: n.Mirror(), Admin: n.Admin(), Control: n.Host + ":65003", Data: n.Host + ":65004",
	}
	if n.Process != nil {
		b.Process = n.Process.Process
	}
	return b
}

// Ready returns nil if the node says that it is ready.
func (n *Node) Ready() error { return n.bed().Ready(context.Background()) }

// BlobURL returns the URL from which clients get a blob through the node.
func (n *Node) BlobURL(b Blob) string {
	return "http://" + n.Mirror() + "/v2/" + b.Repo + "/blobs/" + b.Hash.String()
}

// OpenBlob requests a blob through the node and returns the body of the answer, for the caller to
// read and close.
func (n *Node) OpenBlob(b Blob) (io.ReadCloser, error) {
	resp, err := HTTPClient.Get(n.BlobURL(b))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, errors.New(resp.Status)
	}
	return resp.Body, nil
}

// PullBlob pulls a blob through the node and checks its content.
func (n *Node) PullBlob(b Blob) error {
	body, err := n.OpenBlob(b)
	if err != nil {
		return fmt.Errorf("%s: %w", n.Name, err)
	}
	defer body.Close()
	return CheckBytes(n.Name, body, b.Data)
}

// CheckBytes reads body to its end and returns an error unless the content is want. The error
// starts with name.
func CheckBytes(name string, body io.Reader, want []byte) error {
	got, err := io.ReadAll(body)
	if err != nil || !bytes.Equal(got, want) {
		return fmt.Errorf("%s: %d bytes of %d, all of them correct: %v: %w", name, len(got), len(want), bytes.HasPrefix(want, got), err)
	}
	return nil
}

// Peer returns the id and the address of a running node.
func (n *Node) Peer(t testing.TB) peer.AddrInfo {
	t.Helper()
	p, err := peer.AddrInfoFromString("/ip4/" + n.Host + "/tcp/65003/p2p/" + n.Status(t).PeerID)
	Must(t, err)
	return *p
}
