package lab

import (
	"context"
	"os/exec"
	"slices"

	"github.com/meshd-project/meshd/netsim/testbed"
)

const (
	registryName = "registry.lab"
	mirrorAddr   = "127.0.0.1:65001"
	adminAddr    = "127.0.0.1:65002"
)

// startMesh starts a meshd node on each host, and returns when all of them know each other. flags are
// for all nodes.
func (h *hosts) startMesh(ctx context.Context, flags ...string) error {
	nodes := make([]*testbed.Node, len(h.all))
	for i, n := range h.all {
		nodes[i] = n.Node
	}
	flags = append(flags, "--registry", registryName+"="+registryURL(), "--default-registry", registryName)
	return testbed.StartMesh(ctx, h.program, h.dir, nodes, func(i int) (*testbed.Process, error) {
		return h.start(i, h.all[i].script.Name, exec.Command(h.program, slices.Concat(nodes[i].Arguments(h.dir), flags, h.all[i].flags)...))
	})
}
