package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// settle is how long the last host of a contest waits after the others, so that all systems have
// announced what their hosts have.
const settle = 10 * time.Second

// RunContest pulls the image of a scenario with containerd on every host, through one of the systems
// meshd, meshd-content (with --containerd-content), spegel, proxy (a caching proxy for each zone) or
// direct. It needs root, and the programs that `make lab` builds into the folder rivals beside the
// meshd binary.
func RunContest(ctx context.Context, s *spec.Scenario, system string, opts Options) (r *Contest, err error) {
	if len(s.Faults) > 0 {
		return nil, s.FieldError("faults", "not supported with --rival")
	}
	err = with(ctx, s, opts, func(l *labRun) error {
		r, err = (&contest{labRun: l, system: system}).run(ctx)
		return err
	})
	return r, err
}

// contest is a run of one system.
type contest struct {
	*labRun
	system string
	stores []*containerd // of the hosts that pull
	image  *testbed.Image
}

func (c *contest) run(ctx context.Context) (*Contest, error) {
	if err := c.start(ctx); err != nil {
		return nil, err
	}
	c.log("pulling through %s", c.system)
	r := &Contest{Scenario: c.scenario.Name, System: c.system}
	last := len(c.stores) - 1
	before := c.usage()
	var err error
	if r.Together, err = c.pull(ctx, c.stores[:last]); err != nil {
		return nil, err
	}
	now := c.usage()
	r.CPUBusy = 1 - float64((now.idle-before.idle)/max(now.machine-before.machine, 1))
	syscall.Sync() // all hosts share one disk here, and the last one should find it idle
	if !sleepUntil(ctx, time.Now().Add(settle)) {
		return nil, context.Cause(ctx)
	}
	r.Later, err = c.pull(ctx, c.stores[last:])
	return r, err
}

// start starts the registry, the system, and containerd on each host that pulls.
func (c *contest) start(ctx context.Context) error {
	c.log("starting a registry, containerd and %s", c.system)
	programs, err := contestRuntime()
	if err != nil {
		return err
	}
	img, err := NewImage(c.scenario)
	if err != nil {
		return err
	}
	c.image, err = c.hosts.serve(ctx, img)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("not ready after %v", startTimeout))
	defer cancel()
	for i, h := range c.hosts.all {
		if h.script.Arrives < 0 {
			continue
		}
		store, err := startContainerd(c.hosts, i, programs)
		if err != nil {
			return err
		}
		c.stores = append(c.stores, store)
	}
	if len(c.stores) < 2 {
		return errors.New("a comparison needs two hosts that pull")
	}
	for _, store := range c.stores {
		if err := store.awaitSocket(ctx); err != nil {
			return err
		}
	}
	return c.startSystem(ctx)
}

func (c *contest) startSystem(ctx context.Context) error {
	switch c.system {
	case "meshd-content":
		for _, s := range c.stores {
			s.flags = []string{"--containerd-content", s.content()}
		}
		fallthrough
	case "meshd":
		if err := c.hosts.startMesh(ctx, "--log-level", c.logLevel()); err != nil {
			return err
		}
		return c.mirror(func(int) string { return mirrorAddr })
	case "spegel":
		if err := c.startSpegel(ctx); err != nil {
			return err
		}
		return c.mirror(func(int) string { return spegelAddr })
	case "proxy":
		proxies, err := c.startProxies(ctx)
		if err != nil {
			return err
		}
		return c.mirror(func(zone int) string { return proxies[zone] })
	}
	return c.mirror(func(int) string { return "" })
}

// startProxies starts a plain caching proxy in each zone, on its first seed or else on its first
// host. It returns their addresses.
func (c *contest) startProxies(ctx context.Context) ([]string, error) {
	at := make([]string, len(c.scenario.Zones))
	for _, seeds := range []bool{true, false} {
		for i, h := range c.hosts.all {
			if at[h.script.Zone] != "" || h.Seed != seeds {
				continue
			}
			if err := c.hosts.startProxy(ctx, i, registryURL()); err != nil {
				return nil, err
			}
			at[h.script.Zone] = h.Data
		}
	}
	return at, nil
}

// mirror makes each containerd pull through the mirror of its zone.
func (c *contest) mirror(of func(zone int) string) error {
	for _, store := range c.stores {
		if err := store.mirror(of(store.script.Zone)); err != nil {
			return err
		}
	}
	return nil
}

// pull pulls the image on some hosts, each at its time.
func (c *contest) pull(ctx context.Context, stores []*containerd) (Pulls, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(c.scenario.Limit))
	defer cancel()
	sent, written := c.hosts.registry.BlobBytes.Load(), c.written()
	agents, daemons := c.cpu()
	took := make([]time.Duration, len(stores))
	errs := make([]error, len(stores))
	first := stores[0].script.Arrives
	for _, s := range stores {
		first = min(first, s.script.Arrives)
	}
	start := time.Now()
	var g sync.WaitGroup
	for i, s := range stores {
		g.Go(func() {
			sleepUntil(ctx, start.Add(s.script.Arrives-first))
			began := time.Now()
			errs[i] = s.pull(ctx)
			took[i] = time.Since(began)
		})
	}
	g.Wait()
	if ctx.Err() != nil {
		return Pulls{}, context.Cause(ctx)
	}
	p := Pulls{Hosts: len(stores)}
	for i, err := range errs {
		if err != nil {
			p.Failed++
			c.log("%s: %v", stores[i].script.Name, err)
			continue
		}
		p.LastS = max(p.LastS, took[i].Seconds())
	}
	p.OriginCopies = float64(c.hosts.registry.BlobBytes.Load()-sent) / float64(c.image.Size)
	p.Written = float64(c.written()-written) / float64(c.image.Size)
	agentsNow, daemonsNow := c.cpu()
	p.CPUS, p.ContainerdCPUS = (agentsNow - agents).seconds(), (daemonsNow - daemons).seconds()
	return p, nil
}

// cpu returns the CPU time of the system's processes and of all containerds.
func (c *contest) cpu() (agents, daemons ticks) {
	for _, pid := range c.hosts.pids() {
		agents += processTime(pid)
	}
	for _, s := range c.stores {
		daemons += processTime(s.Cmd.Process.Pid)
	}
	return agents, daemons
}

// written returns the bytes that the system's processes and all containerds have written to files.
func (c *contest) written() (bytes int64) {
	for _, pid := range c.hosts.pids() {
		bytes += processWrites(pid)
	}
	for _, s := range c.stores {
		bytes += processWrites(s.Cmd.Process.Pid)
	}
	return bytes
}

// containerd is the containerd of a host.
type containerd struct {
	*host
	*testbed.Process
	programs Runtime
}

// Runtime has the paths of containerd 2 and of e2e/tools/cripull.
type Runtime struct{ Containerd, CRIPull string }

func contestRuntime() (Runtime, error) {
	daemon, err := contestProgram("containerd")
	if err != nil {
		return Runtime{}, err
	}
	client, err := contestProgram("cripull")
	return Runtime{Containerd: daemon, CRIPull: client}, err
}

const containerdConfig = `version = 3
root = "%[1]s/root"
state = "%[1]s/state"
disabled_plugins = ["io.containerd.nri.v1.nri"]
[grpc]
  address = "%[1]s/sock"
[plugins."io.containerd.internal.v1.opt"]
  path = "%[1]s/opt"
[plugins."io.containerd.cri.v1.images".registry]
  config_path = "%[1]s/certs.d"
`

// startContainerd starts containerd on a host, in a mount namespace of its own, so that no mount
// stays if it is killed.
func startContainerd(h *hosts, i int, programs Runtime) (c *containerd, err error) {
	c = &containerd{host: h.all[i], programs: programs}
	if err := os.MkdirAll(c.folder(), 0o755); err != nil {
		return nil, err
	}
	config := filepath.Join(c.folder(), "config.toml")
	if err := os.WriteFile(config, fmt.Appendf(nil, containerdConfig, c.folder()), 0o600); err != nil {
		return nil, err
	}
	c.Process, err = h.start(i, c.script.Name+"-containerd", exec.Command("unshare", "--mount", programs.Containerd, "--config", config))
	if err == nil {
		h.others = append(h.others, c.Process)
	}
	return c, err
}

func (c *containerd) folder() string { return c.Dir + "-containerd" }

func (c *containerd) content() string {
	return filepath.Join(c.folder(), "root", "io.containerd.content.v1.content")
}

func (c *containerd) socket() string { return filepath.Join(c.folder(), "sock") }

func (c *containerd) awaitSocket(ctx context.Context) error {
	return c.Wait(ctx, func(context.Context) error {
		_, err := os.Stat(c.socket())
		return err
	})
}

// mirror writes the hosts.toml that sends pulls to a mirror first, as Spegel configures it. Without
// a mirror containerd pulls from the registry.
func (c *containerd) mirror(addr string) error {
	text := fmt.Sprintf("server = %q\n", registryURL())
	if addr != "" {
		text += fmt.Sprintf("[host.\"http://%s\"]\ncapabilities = [\"pull\", \"resolve\"]\ndial_timeout = \"200ms\"\n", addr)
	}
	dir := filepath.Join(c.folder(), "certs.d", registryName)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "hosts.toml"), []byte(text), 0o600)
}

// pull pulls the image as a kubelet does.
func (c *containerd) pull(ctx context.Context) error {
	image := fmt.Sprintf("%s/%s:%s", registryName, testbed.Repository, testbed.Tag)
	if out, err := exec.CommandContext(ctx, c.programs.CRIPull, c.socket(), image).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// contestProgram returns the path of a program that a contest needs. `make lab` builds them into a
// folder beside the meshd binary.
func contestProgram(name string) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	path := filepath.Join(filepath.Dir(self), "rivals", name)
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("%w (make lab ARGS=\"--rival spegel\" builds it)", err)
	}
	return path, nil
}
