package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/testbed"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// hosts has the processes of a lab: on each host a node, a proxy or nothing. One goroutine
// starts and ends them; any goroutine may use them.
type hosts struct {
	program  string // the meshd binary
	dir      string
	logs     string // directory for the logs of the hosts
	wires    *wires
	scenario *spec.Scenario
	nodes    []vnet.Node
	registry *testbed.Registry
	all      []*host // in the order of Script.Nodes
	others   []*testbed.Process
}

// host is a host, and the process on it from which its client pulls.
type host struct {
	*testbed.Node // its Process is nil before the start, and if the host runs no node or proxy
	script        vnet.Node
	flags         []string // of its node alone
	address       string
	proxy         string // HOST:PORT of the proxy that its client uses; set by startProxies

	mu   sync.Mutex
	dead bool // killed by a fault or at the end
}

func newHosts(program, dir, logs string, w *wires, s *spec.Scenario, p *vnet.Script) *hosts {
	h := &hosts{program: program, dir: dir, logs: logs, wires: w, scenario: s, nodes: p.Nodes, registry: testbed.NewRegistry()}
	inZone := make([]int, len(s.Zones))
	for i, n := range p.Nodes {
		address := hostAddress(n.Zone, inZone[n.Zone]).String()
		h.all = append(h.all, &host{script: n, address: address, Node: &testbed.Node{
			Zone: s.Zones[n.Zone].Name, Seed: n.Seed, Dir: filepath.Join(dir, n.Name), HTTP: w.hosts[i].client(),
			Mirror: mirrorAddr, Admin: adminAddr, Control: fmt.Sprintf("%s:%d", address, p2pPort), Data: fmt.Sprintf("%s:%d", address, dataPort),
		}})
		inZone[n.Zone]++
	}
	return h
}

func registryURL() string { return fmt.Sprintf("http://%v:%d", registryAddress(), registryPort) }

func (h *hosts) startRegistry() error {
	return h.wires.registry.Do(func() error { return h.registry.Listen(fmt.Sprintf("%v:%d", registryAddress(), registryPort)) })
}

// start starts a process on host i. It has a lower priority than the lab's own threads. Otherwise
// packets would be late when the processors are busy.
func (h *hosts) start(i int, name string, cmd *exec.Cmd) (p *testbed.Process, err error) {
	log := filepath.Join(h.logs, name+".log")
	_ = os.Remove(log) // of an earlier run
	err = h.wires.hosts[i].Do(func() error {
		return onProcessors(h.scenario.Processors.Count, func() error {
			p, err = testbed.Start(name, log, cmd)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	if now, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil { // 20 minus the nice value
		_ = unix.Setpriority(unix.PRIO_PGRP, cmd.Process.Pid, min(20-now+10, 19))
	}
	return p, nil
}

// onProcessors calls start on a thread that uses only n processors of the machine, and so do the
// processes that start makes. 0 is all processors.
func onProcessors(n int, start func() error) error {
	var all, some unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil || n == 0 || n >= all.Count() {
		return start()
	}
	for i := 0; some.Count() < n; i++ {
		if all.IsSet(i) {
			some.Set(i)
		}
	}
	if err := unix.SchedSetaffinity(0, &some); err != nil {
		return fmt.Errorf("use only %d processors: %w", n, err)
	}
	return errors.Join(start(), unix.SchedSetaffinity(0, &all))
}

// startBusy starts the processes that take processors from the nodes.
func (h *hosts) startBusy() error {
	for i := range h.scenario.Busy {
		p, err := h.start(0, fmt.Sprintf("busy-%d", i+1), exec.Command(h.program, "sim", "busy"))
		if err != nil {
			return err
		}
		h.others = append(h.others, p)
	}
	return nil
}

// startProxy starts a plain caching proxy on host i, in front of the server at the URL next. It has the
// port for pieces, so that the router counts the same traffic as for a mesh.
func (h *hosts) startProxy(ctx context.Context, i int, next string) (err error) {
	n := h.all[i]
	n.Process, err = h.start(i, n.script.Name, exec.Command(h.program, "sim", "proxy", "--addr", n.Data, "--next", next, "--dir", h.dir))
	if err != nil {
		return err
	}
	return n.Wait(ctx, func(ctx context.Context) error { return testbed.GetJSON(ctx, n.HTTP, "http://"+n.Data+"/v2/", nil) })
}

// push creates the image of the scenario and pushes it from inside the registry's namespace.
func (h *hosts) push(ctx context.Context) (*testbed.Image, error) {
	var sizes []int64
	for _, l := range h.scenario.Layers {
		for range l.Count {
			sizes = append(sizes, unpacked(int64(l.Size)))
		}
	}
	client := h.wires.registry.client()
	defer client.CloseIdleConnections()
	img, err := testbed.Push(ctx, h.registry.Addr, client.Transport, h.scenario.Seed, sizes...)
	if err != nil {
		return nil, fmt.Errorf("push to the lab's registry: %w", err)
	}
	return img, nil
}

// serve starts the registry and pushes img to it.
func (h *hosts) serve(ctx context.Context, img v1.Image) (*testbed.Image, error) {
	if err := h.startRegistry(); err != nil {
		return nil, err
	}
	ref, err := name.NewTag(h.registry.Addr+"/"+testbed.Repository+":"+testbed.Tag, name.Insecure)
	if err != nil {
		return nil, err
	}
	client := h.wires.registry.client()
	defer client.CloseIdleConnections()
	if err := remote.Write(ref, img, remote.WithContext(ctx), remote.WithTransport(client.Transport)); err != nil {
		return nil, fmt.Errorf("push to the lab's registry: %w", err)
	}
	return testbed.Describe(img)
}

// unpacked returns how many bytes of content make a layer of about n bytes. Tar and gzip add about
// a ten-thousandth to content that does not compress. The layer becomes slightly smaller than n
// and never larger, so that it has as many pieces as in the simulator.
func unpacked(n int64) int64 { return max(n-n/8192-4096, 1) }

// kill kills the host's process. It also marks the host as killed, so that its failed pull does
// not count as an error.
func (h *host) kill() {
	h.mu.Lock()
	h.dead = true
	h.mu.Unlock()
	h.Kill()
}

// halt suspends the host's process if on is set, and otherwise lets it continue. Its connections stay
// open.
func (h *host) halt(on bool) error {
	sig := unix.SIGCONT
	if on {
		sig = unix.SIGSTOP
	}
	if err := h.Cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("send %s %v: %w", h.Name, sig, err)
	}
	return nil
}

func (h *host) killed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.dead
}

// pids returns the ids of the hosts' processes that have not been killed.
func (h *hosts) pids() []int {
	var pids []int
	for _, one := range h.all {
		if one.Process != nil && !one.killed() {
			pids = append(pids, one.Cmd.Process.Pid)
		}
	}
	return pids
}

// end kills all processes. They need not stop in order, because nobody needs their state any more.
func (h *hosts) end() {
	var wg sync.WaitGroup
	for _, one := range h.all {
		one.HTTP.CloseIdleConnections()
		if one.Process != nil {
			wg.Go(one.kill)
		}
	}
	for _, p := range h.others {
		wg.Go(p.Kill)
	}
	wg.Wait()
	h.registry.Close()
}

// failures returns the ends of the logs of the hosts whose pulls failed.
func (h *hosts) failures(errs []error) string {
	var b strings.Builder
	for i, err := range errs {
		if one := h.all[i]; err != nil && !errors.Is(err, context.Canceled) && one.Process != nil && !one.killed() {
			fmt.Fprintf(&b, "--- end of the log of %s\n%s", one.Name, one.Tail(2000))
		}
	}
	return b.String()
}
