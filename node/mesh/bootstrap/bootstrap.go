package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

var log = logging.Logger("meshd/bootstrap")

const (
	parallelDials  = 8  // addresses tried at once
	triesAlone     = 16 // addresses tried in one round while no member is connected
	triesConnected = 3  // addresses tried in one round while members are connected
	connectTimeout = 10 * time.Second
	// One round in wideEvery is a wide round. It also tries the addresses that the method choose
	// leaves out in other rounds.
	wideEvery = 16
)

// errRefused means that this node does not admit a peer.
var errRefused = errors.New("this node refuses it: it is revoked, or not in --allow-peers")

// Config says where to look for members, and how.
type Config struct {
	Host      host.Host
	Specs     []string // values of --bootstrap
	PeersFile string   // what an earlier run saved, see PeersFile; may be missing
	Interval  time.Duration
	Network   sockets.Network // looks names up; nil: the system does
	// Connected returns how many members are connected.
	Connected func() int
	// Members returns the members of the mesh, and those that are gone. Default: none.
	Members func() []topology.Member
	// Entrances is called repeatedly with the addresses at which the mesh was found. Default:
	// nothing.
	Entrances func([]netip.Addr)
	// Identify returns the peer id of the node at ip:port.
	Identify func(ctx context.Context, addr string) (peer.ID, error)
	// SelfSeen is called when a node with this node's own id answers at a configured address. That is
	// this node itself, or another host with a copy of its key. Default: nothing.
	SelfSeen func(multiaddr.Multiaddr)
}

// Bootstrapper looks for members and connects the node to them, so that it joins the mesh.
type Bootstrapper struct {
	// Resolver looks up host names. It may be replaced before Run.
	Resolver *madns.Resolver

	cfg   Config
	specs []Spec

	answers    answers
	named      named
	lastNames  lastNames
	firstName  firstName
	saved      *savedMembers
	saving     throttle                     // of PeersFile
	configured atomic.Pointer[[]netip.Addr] // the addresses to which --bootstrap has led; nil if there are none

	foundAt      *lru.Cache[peer.ID, multiaddr.Multiaddr] // see AddrsOf
	unnamedSince *lru.Cache[peer.ID, time.Time]           // since when a node is at no configured address
}

// New returns a Bootstrapper for the --bootstrap values in c. It connects to nobody before Run.
func New(c Config) (*Bootstrapper, error) {
	resolver, err := newResolver(c.Network)
	if err != nil {
		return nil, err
	}
	b := &Bootstrapper{
		Resolver: resolver, cfg: c,
		foundAt:      lrucache.New[peer.ID, multiaddr.Multiaddr](maxRemembered),
		unnamedSince: lrucache.New[peer.ID, time.Time](maxRemembered),
	}
	if b.cfg.SelfSeen == nil {
		b.cfg.SelfSeen = func(multiaddr.Multiaddr) {}
	}
	if b.cfg.Members == nil {
		b.cfg.Members = func() []topology.Member { return nil }
	}
	if b.cfg.Entrances == nil {
		b.cfg.Entrances = func([]netip.Addr) {}
	}
	text, err := fileperm.ReadText(c.PeersFile, maxFile)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Warnw("cannot read the members of the last run", "err", err)
	}
	b.lastNames.parse(text)
	b.saved = newSavedMembers(parsePeers(text, time.Now()))
	for _, s := range c.Specs {
		spec, err := Parse(s)
		if err != nil {
			return nil, err
		}
		b.specs = append(b.specs, spec)
	}
	return b, nil
}

// Run looks for members until ctx is done, and returns nil.
func (b *Bootstrapper) Run(ctx context.Context) error {
	if slices.ContainsFunc(b.specs, func(s Spec) bool { return s.kind == kindMDNS }) {
		stop, err := startMDNS(b.cfg.Host, func(info peer.AddrInfo) {
			if err := b.connect(ctx, info); err != nil {
				log.Debugw("cannot connect to a node found by mDNS", "peer", info.ID, "err", err)
			}
		})
		if err != nil {
			log.Warnw("mDNS does not work on this host", "err", err)
		} else {
			defer stop()
		}
	}
	var saved sync.WaitGroup
	defer saved.Wait()
	saved.Go(func() { b.rejoin(ctx) })
	shortest := b.cfg.Interval / 30
	wait := shortest
	found := 0 // addresses at the last look-up
	var warned time.Time
	for round := 0; ; round++ {
		began := time.Now()
		var errs []error
		// If there are many addresses, only wide rounds try any. The other rounds skip the
		// look-up, which spares the name server.
		if wide := round%wideEvery == 0; wide || found <= triesAlone || b.cfg.Connected() == 0 {
			found, errs = b.connectToSome(ctx, wide)
		}
		next := b.cfg.Interval
		if b.cfg.Connected() == 0 {
			next, wait = wait, min(2*wait, b.cfg.Interval)
			if len(errs) > 0 && ctx.Err() == nil && time.Since(warned) >= next/2 {
				warned = time.Now()
				log.Warnw("not in the mesh yet", "err", summary(errs))
			}
			if found == 0 && slices.ContainsFunc(errs, isLookupError) {
				next = min(next, askAgainAfter-time.Since(began))
			}
		} else {
			wait = shortest
		}
		if !sleep.For(ctx, time.Duration((0.75+0.5*rand.Float64())*float64(next))) {
			return nil
		}
	}
}

// connectToSome looks up the configured addresses, and tries to connect to some of them. It returns
// how many it has found, and what has failed.
func (b *Bootstrapper) connectToSome(ctx context.Context, wide bool) (found int, errs []error) {
	targets, errs := b.targets(ctx)
	found = len(targets)
	b.setConfigured(targets)
	targets = b.choose(targets, b.cfg.Connected() > 0, wide)
	failed := make([]error, len(targets))
	var dials errgroup.Group
	dials.SetLimit(parallelDials)
	for i, t := range targets {
		dials.Go(func() error {
			failed[i] = b.connectTo(ctx, t)
			b.answers.noteTry(t.addr, failed[i])
			return nil
		})
	}
	_ = dials.Wait() // none returns an error
	return found, slices.DeleteFunc(append(errs, failed...), func(err error) bool { return err == nil })
}

// maxReasons is how many errors a summary has.
const maxReasons = 3

// summary returns the first errors on one line, each text once, and says how many more there are.
func summary(errs []error) string {
	var texts []string
	for _, err := range errs {
		if text := err.Error(); !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	text := strings.Join(texts[:min(len(texts), maxReasons)], "; ")
	if more := len(texts) - maxReasons; more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	return text
}

// choose returns the targets to try in one round. If there are few, it returns all, because a new
// node at one of them may know nobody. Only wide rounds include nodes that are refused or have
// another mesh key. If there are many, as when a name leads to all hosts, a new node finds the
// others itself. A random sample in each wide round is then enough.
func (b *Bootstrapper) choose(targets []target, connected, wide bool) []target {
	rand.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	switch {
	case !connected:
		return targets[:min(len(targets), triesAlone)]
	case len(targets) <= triesAlone:
		return slices.DeleteFunc(targets, func(t target) bool { return !wide && b.answers.of(t.addr).foreign })
	case wide:
		return targets[:triesConnected]
	}
	return nil
}

// Answer is the result of contacting a configured address.
type Answer struct {
	Addr string // ip:port; "" if a name could not be resolved or a file not be read
	ID   peer.ID
	Err  error // nil if the expected node answers
}

// Check tests up to limit of the configured addresses: it asks for the peer id of the node there,
// but does not connect to the mesh. It leaves out the addresses of this node itself.
func (b *Bootstrapper) Check(ctx context.Context, limit int) []Answer {
	targets, errs := b.targets(ctx)
	out := make([]Answer, min(len(targets), limit))
	var wg sync.WaitGroup
	for i := range out {
		wg.Go(func() { out[i] = b.check(ctx, targets[i]) })
	}
	wg.Wait()
	out = slices.DeleteFunc(out, func(a Answer) bool { return a.ID == b.cfg.Host.ID() })
	for _, err := range errs {
		out = append(out, Answer{Err: err})
	}
	return out
}

func (b *Bootstrapper) check(ctx context.Context, t target) Answer {
	_, addr, err := manet.DialArgs(t.addr)
	if err != nil {
		return Answer{Err: err}
	}
	id, err := b.peerAt(ctx, t.addr)
	if err == nil && t.id != "" && id != t.id {
		err = fmt.Errorf("%s is %s, not %s", t.addr, id, t.id)
	}
	return Answer{addr, id, err}
}

// Addrs returns up to limit of the addresses that --bootstrap leads to.
func (b *Bootstrapper) Addrs(ctx context.Context, limit int) (out []multiaddr.Multiaddr) {
	targets, _ := b.targets(ctx)
	for _, t := range targets[:min(len(targets), limit)] {
		out = append(out, t.addr)
	}
	return out
}

// connectTo connects to a target. If its peer id is not known, it asks the address for it first.
func (b *Bootstrapper) connectTo(ctx context.Context, t target) error {
	if t.id == "" {
		id, err := b.peerAt(ctx, t.addr)
		if err != nil {
			return err
		}
		t.id = id
	}
	if t.id == b.cfg.Host.ID() {
		b.cfg.SelfSeen(t.addr)
		return nil
	}
	for _, c := range b.cfg.Host.Network().ConnsToPeer(t.id) {
		p2p.Poke(c) // the node may have died without a goodbye, and another may have its address
	}
	return b.connect(ctx, peer.AddrInfo{ID: t.id, Addrs: []multiaddr.Multiaddr{t.addr}})
}

// peerAt returns the peer id of the node at an address. It reuses the last answer while a
// connection that was opened at that time is still open. A later connection proves nothing,
// because it may lead to another address of that node.
func (b *Bootstrapper) peerAt(ctx context.Context, addr multiaddr.Multiaddr) (peer.ID, error) {
	last := b.answers.of(addr)
	lasts := func(c network.Conn) bool { return c.Stat().Opened.Before(last.at.Add(connectTimeout)) }
	if last.id == b.cfg.Host.ID() || slices.ContainsFunc(b.cfg.Host.Network().ConnsToPeer(last.id), lasts) {
		return last.id, nil
	}
	_, hostport, err := manet.DialArgs(addr)
	if err != nil {
		return "", err
	}
	id, err := b.cfg.Identify(ctx, hostport)
	if err != nil {
		return "", err
	}
	b.answers.noteID(addr, id)
	return id, nil
}

func (b *Bootstrapper) connect(ctx context.Context, info peer.AddrInfo) error {
	if info.ID == b.cfg.Host.ID() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	p2p.ClearBackoff(b.cfg.Host, info.ID)
	err := b.cfg.Host.Connect(ctx, info)
	if err == nil {
		return nil
	}
	// libp2p's own text is long, and says little.
	var dial *swarm.DialError
	switch {
	case errors.Is(err, swarm.ErrGaterDisallowedConnection):
		err = errRefused
	case errors.As(err, &dial) && len(dial.DialErrors) > 0:
		err = dial.DialErrors[0].Cause
	}
	return fmt.Errorf("connect to %s: %w", info.ID, err)
}
