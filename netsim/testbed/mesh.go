package testbed

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
)

// Node is a meshd process.
type Node struct {
	*Process // nil before StartMesh
	Zone     string
	Seed     bool
	Dir      string       // of its data
	HTTP     *http.Client // reaches its admin port

	// Addresses, HOST:PORT: for clients, for administrators, and for messages and pieces of other nodes.
	Mirror, Admin, Control, Data string
}

// StartMesh starts nodes, and returns when all of them know each other. start starts the process of the
// node with the given index, with its Arguments. The folder dir gets the mesh key, which program
// creates, and the addresses through which the nodes join. Those are of the first node and of the seeds,
// so that all nodes trust them.
func StartMesh(ctx context.Context, program, dir string, nodes []*Node, start func(i int) (*Process, error)) error {
	key, err := exec.Command(program, "key", "new").Output()
	if err != nil {
		return fmt.Errorf("make a mesh key: %w", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "mesh.key"), key, 0o600); err != nil {
		return err
	}
	for i, n := range nodes {
		if n.Process, err = start(i); err != nil {
			return err
		}
		if i > 0 {
			continue
		}
		err := n.Wait(ctx, func(context.Context) error { // the others join through this node
			addr, err := os.ReadFile(filepath.Join(n.Dir, "peer.addr"))
			if err != nil {
				return err
			}
			return os.WriteFile(bootstrapFile(dir), append(addr, seedAddrs(nodes[1:])...), 0o600)
		})
		if err != nil {
			return err
		}
	}
	return WaitJoined(ctx, nodes)
}

// seedAddrs returns a line with the address of each seed among nodes.
func seedAddrs(nodes []*Node) (lines []byte) {
	for _, n := range nodes {
		if n.Seed {
			lines = fmt.Appendln(lines, n.Control)
		}
	}
	return lines
}

func bootstrapFile(dir string) string { return filepath.Join(dir, "bootstrap") }

// Arguments returns the command line of the node. dir is that of StartMesh; with "" the node stays
// alone.
func (n *Node) Arguments(dir string) []string {
	host, port, _ := net.SplitHostPort(n.Control)
	args := []string{
		"run", "--data-dir", n.Dir, "--zone", n.Zone, "--mirror-addr", n.Mirror, "--admin-addr", n.Admin,
		"--p2p-addr", "/ip4/" + host + "/tcp/" + port, "--data-addr", n.Data,
	}
	if dir != "" {
		args = append(args, "--mesh-key", filepath.Join(dir, "mesh.key"), "--bootstrap", "file:"+bootstrapFile(dir))
	}
	if n.Seed {
		args = append(args, "--seed")
	}
	return args
}

// WaitJoined waits until all nodes are ready and know each other.
func WaitJoined(ctx context.Context, nodes []*Node) error {
	for _, n := range nodes {
		err := n.Wait(ctx, func(ctx context.Context) error {
			s, err := n.Status(ctx)
			if err == nil && s.Peers.N < len(nodes)-1 {
				err = fmt.Errorf("%d peers", s.Peers.N)
			}
			return errors.Join(err, n.Ready(ctx))
		})
		if err != nil {
			return fmt.Errorf("the mesh did not form: %w", err)
		}
	}
	return nil
}

// Ready returns an error unless the node is ready.
func (n *Node) Ready(ctx context.Context) error {
	return GetJSON(ctx, n.HTTP, "http://"+n.Admin+"/readyz", nil)
}

// Status returns what the node says about itself.
func (n *Node) Status(ctx context.Context) (Status, error) {
	var s Status
	return s, GetJSON(ctx, n.HTTP, "http://"+n.Admin+"/v1/status", &s)
}
