package whole

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/netsim/vnet"
	"github.com/meshd-project/meshd/node"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/config"
)

const (
	readyPoll    = 250 * time.Millisecond
	readyTimeout = 2 * time.Minute
)

// machine is a host or a seed, with its node and its client.
type machine struct {
	vnet.Node
	id      peer.ID
	config  config.Config
	station *station
	names   *nameServer
	client  *http.Client

	// turn has capacity 1. A pull or a restart holds it, because a client cannot pull through a
	// node that is down. It is not a mutex, because the virtual clock stands still while a
	// goroutine waits for a mutex.
	turn chan struct{}

	mu      sync.Mutex // guards the fields below, and is never held while time passes
	process *process   // nil while the node does not run
	killed  bool
	traffic traffic // of the processes that have ended
}

// process is one call of node.Run.
type process struct {
	cancel func()
	ended  chan struct{}
	err    error // valid when ended is closed
}

// traffic is what a node says that it has received, in bytes.
type traffic struct{ zone, otherZone, origin, duplicates int64 }

// start runs the node, and returns when it is ready. It does nothing on a machine that was killed.
func (m *machine) start(ctx context.Context) error {
	p := m.launch()
	if p == nil {
		return nil
	}
	for end := time.Now().Add(readyTimeout); time.Now().Before(end); {
		if !sleep.For(ctx, readyPoll) || m.isKilled() {
			return nil
		}
		select {
		case <-p.ended:
			return fmt.Errorf("node %s did not start: %w", m.Name, p.err)
		default:
		}
		if m.askAdmin(ctx, "/readyz", nil) == nil {
			return nil
		}
	}
	return fmt.Errorf("node %s is not ready after %v", m.Name, readyTimeout)
}

// launch calls node.Run in a goroutine. It returns nil if the machine was killed.
func (m *machine) launch() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.killed {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{cancel: cancel, ended: make(chan struct{})}
	m.process = p
	m.names.add(m.station.IP())
	go func() {
		defer close(p.ended)
		p.err = node.Run(ctx, m.config)
	}()
	return p
}

// takeProcess returns the running process for the caller to end, or nil if there is none. It adds up the
// traffic of the process.
func (m *machine) takeProcess(ctx context.Context) (*process, error) {
	status, err := m.status(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.process
	if p == nil {
		return nil, nil
	}
	m.process = nil
	m.traffic.zone += status.BytesIn.Zone
	m.traffic.otherZone += status.BytesIn.OtherZone
	m.traffic.origin += status.BytesIn.Origin
	m.traffic.duplicates += status.DuplicateBytes
	return p, err
}

// stop shuts the node down as a signal does.
func (m *machine) stop(ctx context.Context) error {
	p, err := m.takeProcess(ctx)
	if p == nil {
		return nil
	}
	if err := errors.Join(err, m.end(p)); err != nil {
		return fmt.Errorf("node %s failed: %w", m.Name, err)
	}
	return nil
}

// kill ends the node for good, without a goodbye. If silent is set, its peers do not even get a reset.
func (m *machine) kill(ctx context.Context, silent bool) {
	m.mu.Lock()
	m.killed = true
	m.mu.Unlock()
	p, _ := m.takeProcess(ctx) // a node that is just starting has no status, and no traffic either
	if silent {
		m.station.links.block()
	}
	m.station.Crash()
	if p != nil {
		_ = m.end(p) // the node fails, because its ports are closed
	}
}

// end ends a process, and returns the result of node.Run.
func (m *machine) end(p *process) error {
	p.cancel()
	<-p.ended
	m.station.CloseAll()
	m.names.remove(m.station.IP())
	return p.err
}

// restart stops the node as soon as its client does not pull, and starts it again after a pause.
func (m *machine) restart(ctx context.Context, pause time.Duration) error {
	defer m.takeTurn()()
	if err := m.stop(ctx); err != nil {
		return err
	}
	if !sleep.For(ctx, pause) {
		return nil
	}
	return m.start(ctx)
}

func (m *machine) takeTurn() (release func()) {
	m.turn <- struct{}{}
	return func() { <-m.turn }
}

func (m *machine) isKilled() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.killed
}

// received returns the traffic of the processes that have ended.
func (m *machine) received() traffic {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.traffic
}

func (m *machine) status(ctx context.Context) (status api.Status, err error) {
	err = m.askAdmin(ctx, "/v1/status", &status)
	return status, err
}

// askAdmin requests a path from the node's admin API, and decodes the response into v unless that is nil.
func (m *machine) askAdmin(ctx context.Context, path string, v any) error {
	req, err := http.NewRequestWithContext(context.WithoutCancel(ctx), http.MethodGet, "http://"+m.config.Admin.Addr+path, nil)
	if err != nil {
		return err
	}
	req.Close = true
	resp, err := m.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, resp.Status)
	}
	if v == nil {
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(v)
}
