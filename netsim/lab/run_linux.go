package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/testbed"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// startTimeout is how long it may take to start the mesh and push the image, both together.
const startTimeout = 3 * time.Minute

const askTimeout = 5 * time.Second // for the status of a node

// Run runs a scenario with real nodes, with caching proxies, or with neither. These are child
// processes of the same binary, in a temporary directory. It needs root. When it returns,
// everything that it created is gone. It fails if Check does or if the processes cannot be set up;
// hosts that fail are part of the result.
func Run(ctx context.Context, s *spec.Scenario, opts Options) (r *Result, err error) {
	if opts.Direct && len(s.Faults) > 0 {
		return nil, refuse(s, "faults", "a direct pull has no nodes that could fail")
	}
	if opts.Proxies && len(s.Faults) > 0 {
		return nil, refuse(s, "faults", "with proxies, most hosts have no process that could fail")
	}
	err = with(ctx, s, opts, func(l *labRun) error {
		r, err = l.run(ctx)
		return err
	})
	return r, err
}

// with builds the network of a scenario, calls run, and removes everything again.
func with(ctx context.Context, s *spec.Scenario, opts Options, run func(*labRun) error) (err error) {
	if err := Check(s); err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return errors.New("the lab needs root, to make network namespaces and TUN devices")
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	dir, done, err := openDir()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	l := &labRun{scenario: s, script: vnet.NewScript(s), opts: opts, wires: &wires{}}
	defer l.wires.close()
	if err := l.wires.build(s, l.script); err != nil {
		return err
	}
	l.router = newRouter(newFabric(s, l.script), l.wires.tuns)
	logs := dir
	if opts.Logs != "" {
		if err := os.MkdirAll(opts.Logs, 0o755); err != nil {
			return err
		}
		logs = opts.Logs
	}
	l.hosts = newHosts(program, dir, logs, l.wires, s, l.script)

	routing, stop := context.WithCancel(context.WithoutCancel(ctx))
	var g errgroup.Group
	g.Go(func() error { return l.router.Run(routing) })
	defer func() { err = errors.Join(err, g.Wait()) }()
	defer stop()
	defer l.hosts.end()
	return run(l)
}

// labRun is a run of one scenario.
type labRun struct {
	scenario *spec.Scenario
	script   *vnet.Script
	opts     Options
	wires    *wires
	router   *router
	hosts    *hosts
}

// run starts all processes, carries out the script (pulls and faults) and returns the result.
func (l *labRun) run(ctx context.Context) (*Result, error) {
	began := time.Now()
	img, err := l.start(ctx)
	if err != nil {
		return nil, err
	}
	r, err := l.rollOut(ctx, img)
	if err != nil {
		return nil, err
	}
	r.WallS = time.Since(began).Seconds()
	return r, nil
}

// rollOut carries out the script with an image that the registry has.
func (l *labRun) rollOut(ctx context.Context, img *testbed.Image) (*Result, error) {
	l.log("pulling %v", quantity.Bytes(img.Size))
	clients, before := l.play(ctx, img)
	now := l.usage()
	if l.opts.system() == systemMesh {
		sleepUntil(ctx, time.Now().Add(time.Duration(l.scenario.Settle)))
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	r := l.result(ctx, img, clients, l.usage().into(before))
	r.Links = l.links(before, now, img.Size)
	r.RouterLateS = l.router.lateness().Seconds()
	r.setCPU(before, now, int64(r.Completed+r.OthersCompleted)*img.Size)
	return r, nil
}

// start starts the registry, pushes the image, and starts the processes on the hosts. The image
// comes first, so that the script begins as soon as these are ready.
func (l *labRun) start(ctx context.Context) (*testbed.Image, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("not ready after %v", startTimeout))
	defer cancel()
	switch l.opts.system() {
	case systemDirect:
		l.log("starting a registry for direct pulls")
	case systemChain:
		l.log("starting a registry and a chain of proxies")
	case systemProxies:
		l.log("starting a registry and the proxies of each zone")
	default:
		l.log("starting a registry and %d nodes in %d zones", len(l.script.Nodes), len(l.scenario.Zones))
	}
	if err := l.hosts.startRegistry(); err != nil {
		return nil, err
	}
	img, err := l.hosts.push(ctx)
	if err != nil {
		return nil, err
	}
	switch l.opts.system() {
	case systemChain:
		err = l.hosts.startChain(ctx)
	case systemProxies:
		err = l.hosts.startProxies(ctx)
	case systemMesh:
		err = l.hosts.startMesh(ctx, "--log-level", l.logLevel())
	}
	return img, errors.Join(err, l.hosts.startBusy())
}

// logLevel returns the level at which nodes log.
func (l *labRun) logLevel() string {
	if l.opts.Logs != "" {
		return "debug"
	}
	return "info"
}

func (l *labRun) log(format string, args ...any) {
	if l.opts.Progress != nil {
		safetext.Fprintf(l.opts.Progress, "%s: "+format+"\n", append([]any{l.scenario.Name}, args...)...)
	}
}

// clients has the outcome of each node's pull.
type clients struct {
	took []testbed.Took
	errs []error // nil for nodes without a client
	done []bool  // the pull succeeded
}

// play starts clients and faults at their times, and returns when all clients have ended. before is
// the usage at the time when the first client began.
func (l *labRun) play(ctx context.Context, img *testbed.Image) (c *clients, before usage) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(l.scenario.Limit))
	defer cancel()
	n := len(l.script.Nodes)
	c = &clients{took: make([]testbed.Took, n), errs: make([]error, n), done: make([]bool, n)}
	start := time.Now()
	faults, over := context.WithCancel(ctx)
	var harm sync.WaitGroup
	for _, k := range l.script.Strikes {
		harm.Go(func() { l.strike(faults, start, k) })
	}
	var pulls sync.WaitGroup
	pulls.Go(func() {
		sleepUntil(ctx, start.Add(l.firstArrival()))
		before = l.usage()
	})
	for i, node := range l.script.Nodes {
		if node.Arrives < 0 || l.opts.system() == systemChain && !node.Host {
			continue
		}
		pulls.Go(func() {
			if !sleepUntil(ctx, start.Add(node.Arrives)) {
				c.errs[i] = context.Cause(ctx)
				return
			}
			host := l.hosts.all[i]
			one := &testbed.Client{HTTP: host.HTTP, Mirror: l.source(host), Parallel: l.scenario.Pull.Parallel}
			c.took[i], c.errs[i] = one.Pull(ctx, img)
			c.done[i] = c.errs[i] == nil
		})
	}
	pulls.Wait()
	over()
	harm.Wait()
	return c, before
}

// source returns the address from which a host's client pulls.
func (l *labRun) source(h *host) string {
	switch l.opts.system() {
	case systemDirect:
		return l.hosts.registry.Addr
	case systemChain:
		return h.Data
	case systemProxies:
		return h.proxy
	}
	return h.Mirror
}

// firstArrival returns when the first client begins.
func (l *labRun) firstArrival() time.Duration {
	first := time.Duration(-1)
	for _, n := range l.script.Nodes {
		if n.Arrives >= 0 && (first < 0 || n.Arrives < first) {
			first = n.Arrives
		}
	}
	return first
}

// sleepUntil waits until a time. It reports false if ctx ends before.
func sleepUntil(ctx context.Context, at time.Time) bool {
	timer := time.NewTimer(time.Until(at))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// strike applies a fault at its time and takes it back at its end.
func (l *labRun) strike(ctx context.Context, start time.Time, k vnet.Strike) {
	if !sleepUntil(ctx, start.Add(k.At)) {
		return
	}
	l.harm(k, true)
	if k.For > 0 {
		sleepUntil(ctx, start.Add(k.At+k.For))
		l.harm(k, false)
	}
}

// harm applies a fault if on is set, and otherwise ends it.
func (l *labRun) harm(k vnet.Strike, on bool) {
	factor := k.Factor
	if !on {
		factor = 1 / k.Factor
	}
	var err error
	switch k.Harm {
	case vnet.HarmKill:
		if k.Silent { // before the kill, so that its connections are not reset
			err = l.wires.unplug(k.Node)
		}
		l.hosts.all[k.Node].kill()
	case vnet.HarmStop:
		err = l.hosts.all[k.Node].halt(on)
	case vnet.HarmSlow:
		err = l.wires.slow(k.Node, factor)
	case vnet.HarmCut:
		l.router.change(func(f *fabric) { f.cut(k.Zone, on) })
	case vnet.HarmPipe:
		l.router.change(func(f *fabric) { f.scale(k.Zone, factor) })
	}
	if err != nil {
		l.log("apply a fault: %v", err)
	}
}

// result collects the result of the run. into is what came into each zone.
func (l *labRun) result(ctx context.Context, img *testbed.Image, c *clients, into []count) *Result {
	n := len(l.script.Nodes)
	m := &netsim.Measured{
		System: l.opts.system(), Image: img.Size, BySource: map[string]int64{}, Into: make([]int64, len(l.scenario.Zones)),
		Took: make([]time.Duration, n), First: make([]time.Duration, n), Killed: make([]bool, n),
	}
	raced := map[string]int64{}
	for i, host := range l.hosts.all {
		m.Took[i], m.First[i], m.Killed[i] = -1, -1, host.killed()
		if c.done[i] {
			m.Took[i], m.First[i] = c.took[i].All, c.took[i].FirstByte
		}
		var wrong *testbed.WrongError
		if errors.As(c.errs[i], &wrong) {
			m.WrongBytes += wrong.Bytes
		}
		if !m.Killed[i] && m.System == systemMesh {
			l.addStatus(ctx, host, m, raced)
		}
	}
	m.OriginBytes, m.OriginRequests = l.hosts.registry.BlobBytes.Load(), l.hosts.registry.Requests.Load()
	wire := map[string]float64{}
	for z, zone := range l.scenario.Zones {
		m.Into[z] = into[z].payload
		wire[zone.Name] = float64(into[z].packets) / float64(img.Size)
	}
	r := &Result{Result: *m.Result(l.scenario, l.script), IntoZoneWire: wire, Congestion: congestion, RaceBytes: raced, Errors: map[string]string{}}
	for i, err := range c.errs {
		if err != nil && !m.Killed[i] {
			r.Errors[l.script.Nodes[i].Name] = err.Error()
		}
	}
	if len(r.Errors) > 0 {
		l.log("%d pulls failed\n%s", len(r.Errors), safetext.Block(l.hosts.failures(c.errs)))
	}
	return r
}

// addStatus adds a node's own figures to m, and the bytes of its races to those of its zone.
func (l *labRun) addStatus(ctx context.Context, n *host, m *netsim.Measured, raced map[string]int64) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	s, err := n.Status(ctx)
	if err != nil {
		l.log("read the status of %s: %v", n.Name, err)
		return
	}
	m.BySource["origin"] += s.BytesIn.Origin
	m.BySource["zone"] += s.BytesIn.Zone
	m.BySource["other_zone"] += s.BytesIn.OtherZone
	m.Duplicates += s.DuplicateBytes
	m.Quarantines += int64(s.Quarantined.N)
	raced[s.Zone] += s.RaceBytes()
}
