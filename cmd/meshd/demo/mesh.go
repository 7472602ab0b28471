package demo

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/testbed"
)

const registryName = "registry.demo" // the registry's name in the nodes' configuration

// mesh is the registry and the nodes, which are child processes. Only one goroutine may use it.
type mesh struct {
	dir      string
	registry *testbed.Registry
	nodes    []*testbed.Node
	joined   bool   // the nodes know each other
	hub      *model // nil without --model
}

// start starts the registry and the nodes, and returns when all nodes know each other.
func (m *mesh) start(ctx context.Context, nodes, zones, seedsPerZone int) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if err := m.registry.Listen("127.0.0.1:0"); err != nil {
		return err
	}
	if m.nodes, err = newNodes(nodes); err != nil {
		return err
	}
	for i, n := range m.nodes {
		n.Dir = filepath.Join(m.dir, fmt.Sprintf("node-%d", i+1))
		n.Zone, n.Seed = fmt.Sprintf("zone-%d", i%zones+1), i/zones < seedsPerZone
	}
	flags := []string{
		"--registry", registryName + "=http://" + m.registry.Addr,
		"--default-registry", registryName,
	}
	if m.hub != nil {
		flags = append(flags, "--registry", "huggingface.co="+m.hub.hub.URL)
	}
	err = testbed.StartMesh(ctx, program, m.dir, m.nodes, func(i int) (*testbed.Process, error) {
		n := m.nodes[i]
		name := filepath.Base(n.Dir)
		args := slices.Concat(n.Arguments(m.dir), flags, []string{"--host-name", name})
		return testbed.Start(name, n.Dir+".log", exec.Command(program, args...))
	})
	m.joined = err == nil
	return err
}

// stop stops the nodes and waits for them, then the registry and the hub.
func (m *mesh) stop() {
	var wg sync.WaitGroup
	for _, n := range m.nodes {
		if n.Process != nil {
			wg.Go(n.Stop)
		}
	}
	wg.Wait()
	m.registry.Close()
	if m.hub != nil {
		m.hub.hub.Close()
	}
}

// explain prints how to use the mesh that --keep leaves running.
func (m *mesh) explain(w io.Writer) {
	last := m.nodes[len(m.nodes)-1].Mirror
	safetext.Fprintf(w, "\nThe mesh keeps running; Ctrl-C stops it. Pull by hand from any node:\n\n")
	for _, n := range m.nodes {
		safetext.Fprintf(w, "  %-7s mirror %s  status http://%s/v1/status\n", n.Name, n.Mirror, n.Admin)
	}
	safetext.Fprintf(w, "\nTheir logs and data are in %s.\n", m.dir)
	if m.hub != nil {
		safetext.Fprintf(w, "\n  HF_ENDPOINT=http://%s hf download %s\n", last, modelName)
		return
	}
	ref := last + "/" + testbed.Repository + ":" + testbed.Tag
	safetext.Fprintf(w, "\n  crane pull --insecure %s image.tar\n", ref)
	safetext.Fprintf(w, "  skopeo copy --src-tls-verify=false docker://%s dir:image\n", ref)
	safetext.Fprintf(w, "  docker pull %s\n", ref)
}
