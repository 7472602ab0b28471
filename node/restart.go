package node

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/zonesource"
)

// All parts of a node get its zone and identity when they are made. When one of the two changes, the
// node therefore stops, and starts again within the process.

const (
	zoneRetry = 5 * time.Second // between two requests to a zone source that does not respond

	idlePoll  = 2 * time.Second
	idlePolls = 3 // the node restarts when it was idle at this many polls in a row

	// Before a restart the node waits for a random time of up to maxRestartDelay, so that the
	// nodes of a zone do not all leave the mesh at once.
	maxRestartDelay = 30 * time.Second
)

// restartTimes has the constants above. Tests shorten them.
type restartTimes struct {
	zoneRetry       time.Duration
	idlePoll        time.Duration // between two checks whether the node is idle
	maxRestartDelay time.Duration
}

// findZone returns the zone to start in. inferred is the zone for which the node restarts, or "".
func findZone(cfg *config.Config, inferred string) zonesource.Zone {
	zone := zonesource.Find(context.Background(), cfg.Zone, cfg.ZoneFrom, inDataDir(cfg, config.ZoneFile))
	if inferred != "" && zone.IsInferred() {
		zone.Name, zone.Source = inferred, zonesource.Inferred
	}
	return zone
}

// restarter decides when the node restarts. It is safe for concurrent use.
type restarter struct {
	cfg     *config.Config
	zone    zonesource.Zone // in which the node has started
	times   *restartTimes
	clients *sockets.ConnLimit // connections to the mirror's port

	nextZone    atomic.Pointer[string] // the zone to restart in
	newIdentity atomic.Bool            // the node has removed its identity
	wanted      chan struct{}          // capacity 1; gets a value when the node has to restart

	due     context.Context // ends when the restart begins
	restart func()          // ends due, and so runOnce. After that, run starts the node again
}

func newRestarter(cfg *config.Config, zone zonesource.Zone, times *restartTimes, clients *sockets.ConnLimit) *restarter {
	due, restart := context.WithCancel(context.Background())
	return &restarter{cfg: cfg, zone: zone, times: times, clients: clients, wanted: make(chan struct{}, 1), due: due, restart: restart}
}

// begun reports whether the node stops in order to restart.
func (r *restarter) begun() bool { return r.due.Err() != nil }

// untilRestart returns a context that also ends soon after the restart has begun.
func (r *restarter) untilRestart(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(r.due, cancel)
	return ctx, cancel
}

// zoneKnown reports whether the node was told its zone or has inferred it.
func (r *restarter) zoneKnown() bool { return r.zone.Source != zonesource.None }

// newZone returns the zone in which the node will restart, "" if it stays in its zone.
func (r *restarter) newZone() string {
	if next := r.nextZone.Load(); next != nil && *next != r.zone.Name {
		return *next
	}
	return ""
}

// changeZone saves the zone that the topology has inferred for this node, and triggers the restart
// in that zone. If the zone cannot be saved, it is lost when the process ends.
func (r *restarter) changeZone(name string) {
	r.nextZone.Store(&name)
	if err := atomicfile.Write(inDataDir(r.cfg, config.ZoneFile), []byte(name+"\n"), 0o600); err != nil {
		log.Warnw("cannot save the inferred zone, it will be inferred again after the next start", "zone", name, "err", err)
	}
	log.Infow("inferred a new zone", "zone", name, "now", r.zone.Name)
	r.restartLater()
}

// restartLater makes restartWhenIdle look for an idle moment.
func (r *restarter) restartLater() {
	select {
	case r.wanted <- struct{}{}:
	default:
	}
}

// restartSoon restarts a node that has just started: at once if nobody pulls through it, else in an
// idle moment.
func (r *restarter) restartSoon() {
	if r.clients.AllIdle() {
		r.restart()
	} else {
		r.restartLater()
	}
}

// restartWithNewIdentity restarts a node that has removed its identity.
func (r *restarter) restartWithNewIdentity() {
	r.newIdentity.Store(true)
	r.restartSoon()
}

// retryZoneSource asks the source of --zone-from again if it did not answer at the start, because the
// network of a host may come later than meshd. If it names another zone, the node restarts there.
func (r *restarter) retryZoneSource(ctx context.Context) error {
	if r.zone.Problem == "" {
		return nil
	}
	for sleep.For(ctx, r.times.zoneRetry) {
		if name, err := zonesource.Ask(ctx, r.cfg.ZoneFrom); err == nil {
			log.Infow("the source of the zone answers now", "zone", name, "now", r.zone.Name)
			r.nextZone.Store(&name)
			r.restartSoon()
			return nil
		}
	}
	return nil
}

// restartWhenIdle waits until the node has inferred another zone, or needs another identity, and
// is idle. Then it restarts the node. A node that is never idle keeps its zone and identity until
// the process ends.
func (r *restarter) restartWhenIdle(ctx context.Context, status func() exchange.Status) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wanted:
		}
		if r.waitIdle(ctx, status) && (r.newZone() != "" || r.newIdentity.Load()) {
			r.restart()
			return nil
		}
	}
}

// waitIdle waits for a random time, and then until the node was found serving no client and no
// peer at idlePolls checks in a row. It returns false if ctx ends first.
func (r *restarter) waitIdle(ctx context.Context, status func() exchange.Status) bool {
	wait, bytesOut := rand.N(r.times.maxRestartDelay), exchange.Sources{}
	for polls := 0; polls < idlePolls; wait = r.times.idlePoll {
		if !sleep.For(ctx, wait) {
			return false
		}
		s := status()
		if r.clients.AllIdle() && len(s.Pulls) == 0 && s.BytesOut == bytesOut {
			polls++
		} else {
			polls, bytesOut = 0, s.BytesOut
		}
	}
	return true
}
