package zonelimit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/internal/units"
)

var log = logging.Logger("meshd/zonelimit")

const (
	protocol        = "/meshd/zonelimit/" + meshproto.Version
	maxStreams      = 64 // served at the same time
	exchangeTimeout = 5 * time.Second
	maxMessage      = 1 << 10 // bytes
	// maxAhead is how far a version may be ahead of our clock. Because that bound rises, a later
	// command always finds a higher version.
	maxAhead = 100 * 365 * 24 * time.Hour
)

// Check returns an error for a rate that cannot be a zone's limit.
func Check(r units.Rate) error {
	if r != 0 && r < swarm.MinBudget {
		return fmt.Errorf("%s is too low for a zone: want at least %s, or 0 for no limit", r.Both(), units.Rate(swarm.MinBudget))
	}
	return nil
}

// Config is what a Limit needs.
type Config struct {
	Host    host.Host
	Zone    string
	Setting units.Rate // applies while no command has changed the limit
	File    string     // keeps the newest change
	Budget  *pace.Budget
	// MayBeInZone reports false for peers that are known to be in other zones.
	MayBeInZone func(peer.ID) bool
}

// Limit is the rate limit of this node's zone. It is safe for concurrent use.
type Limit struct {
	cfg     Config
	changed chan struct{} // capacity 1: the peers have yet to hear of newest

	mu     sync.Mutex // guards newest, and keeps the file and the budget in step with it
	newest change
}

// change is what a command has made of the limit of a zone.
type change struct {
	Zone    string `json:"zone"`
	Version int64  `json:"version"`
	Rate    *int64 `json:"rate,omitempty"` // nil: the setting
}

// isAfter reports whether c replaces another change. All nodes order changes in the same way.
func (c change) isAfter(other change) bool {
	if c.Version != other.Version {
		return c.Version > other.Version
	}
	return c.Version > 0 && c.rateOr(-1) > other.rateOr(-1)
}

func (c change) rateOr(setting units.Rate) units.Rate {
	if c.Rate == nil {
		return setting
	}
	return units.Rate(*c.Rate)
}

func readChange(r io.Reader) (c change, err error) {
	if err := json.NewDecoder(io.LimitReader(r, maxMessage)).Decode(&c); err != nil {
		return change{}, err
	}
	if c.Version > time.Now().Add(maxAhead).UnixNano() {
		return change{}, fmt.Errorf("version %d is too far in the future", c.Version)
	}
	return c, Check(c.rateOr(0))
}

// Open sets the rate of the budget: to that in the file, or else to the setting.
func Open(cfg Config) *Limit {
	l := &Limit{cfg: cfg, changed: make(chan struct{}, 1), newest: change{Zone: cfg.Zone}}
	var saved change
	text, err := os.ReadFile(cfg.File)
	if err == nil {
		saved, err = readChange(bytes.NewReader(text))
	}
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		log.Warnw("cannot read the saved zone limit", "file", cfg.File, "err", err)
	case saved.Zone == cfg.Zone:
		l.newest = saved
	}
	cfg.Budget.SetRate(int64(l.newest.rateOr(cfg.Setting)))
	return l
}

// Changed reports whether the rate in force comes from a command, and not from the setting.
func (l *Limit) Changed() bool { return l.current().Rate != nil }

func (l *Limit) current() change {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newest
}

// Set changes the limit of the whole zone to a rate that has passed Check. With nil, each node returns
// to its setting. If the change cannot be saved, it is not made.
func (l *Limit) Set(rate *units.Rate) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := change{Zone: l.cfg.Zone, Version: max(time.Now().UnixNano(), l.newest.Version+1)}
	if rate != nil {
		c.Rate = new(int64(*rate))
	}
	if err := l.save(c); err != nil {
		return fmt.Errorf("save the zone limit: %w", err)
	}
	l.apply(c)
	return nil
}

// take applies a peer's change, if it is for our zone and newer than ours.
func (l *Limit) take(c change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.Zone != l.cfg.Zone || !c.isAfter(l.newest) {
		return
	}
	if err := l.save(c); err != nil { // after a restart the peers tell it again
		log.Warnw("cannot save the zone limit", "err", err)
	}
	l.apply(c)
}

func (l *Limit) save(c change) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return atomicfile.Write(l.cfg.File, append(text, '\n'), 0o600)
}

// apply puts a change into force, and has it sent to the peers. The caller holds l.mu.
func (l *Limit) apply(c change) {
	l.newest = c
	rate := c.rateOr(l.cfg.Setting)
	l.cfg.Budget.SetRate(int64(rate))
	log.Infow("zone limit changed", "zone", c.Zone, "limit", rate.Both())
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// Run exchanges changes with the peers until ctx is done.
func (l *Limit) Run(ctx context.Context) error {
	defer ask.Serve(l.cfg.Host, protocol, maxStreams, exchangeTimeout, l.answer)()
	ask.Spread(ctx, l.cfg.Host, l.changed, l.exchange)
	return nil
}

// exchange sends our newest change to a peer, and takes the peer's.
func (l *Limit) exchange(ctx context.Context, p peer.ID) error {
	if !l.cfg.MayBeInZone(p) {
		return nil
	}
	return ask.Peer(ctx, l.cfg.Host, p, protocol, func(s io.ReadWriter) error {
		if err := json.NewEncoder(s).Encode(l.current()); err != nil {
			return err
		}
		return l.takeFrom(p, s)
	})
}

// answer takes the change of a peer, and sends our newest.
func (l *Limit) answer(_ context.Context, from peer.ID, s io.ReadWriter) error {
	if err := l.takeFrom(from, s); err != nil {
		return err
	}
	return json.NewEncoder(s).Encode(l.current())
}

func (l *Limit) takeFrom(p peer.ID, r io.Reader) error {
	c, err := readChange(r)
	if err == nil && l.cfg.MayBeInZone(p) {
		l.take(c)
	}
	return err
}
