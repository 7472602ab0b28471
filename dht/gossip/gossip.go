package gossip

import (
	"cmp"
	"context"
	"fmt"
	mrand "math/rand/v2"
	"sync"
	"time"

	logging "github.com/ipfs/go-log/v2"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/meshsize"
)

var log = logging.Logger("meshd/gossip")

// Config configures New. A zero duration or count means the default.
type Config struct {
	// Zone is the zone of this node. Required; see ValidZone.
	Zone string
	// Inferred marks a zone that was found by measurement instead of being configured.
	Inferred bool
	// Coordinate returns this node's network coordinate. Default: presence messages have none.
	Coordinate func() Coordinate
	// Seed marks this node as a seed.
	Seed bool
	// DataHost is the IP address that the data port listens on, "" for all addresses.
	DataHost string
	// DataPort is the TCP port that serves pieces.
	DataPort uint16
	// Interval is the time between two presence messages, jittered by a fifth. With more than 60
	// members it grows in proportion to their number. Default 30 s.
	Interval time.Duration
	// Relays is the number of members of a zone, besides its seeds, that join the backbone.
	// Default 4.
	Relays int
	// Sizes say when the mesh counts as small or large. Default: meshsize.Default.
	Sizes meshsize.Sizes
	// AddrFilter returns those of another node's addresses that this node can use. Default: all.
	AddrFilter func([]ma.Multiaddr) []ma.Multiaddr
	// MemberChanged is called for a new member, and whenever a member is heard of again.
	MemberChanged func(Member)
	// MemberLost is called when a member left or stopped responding.
	MemberLost func(peer.ID)
	// MemberLeft is called after MemberLost if the member has said goodbye.
	MemberLeft func(peer.ID)
	// SelfSeen is called when members know this node at an address that it does not have. That may
	// be an old address, or that of another host with a copy of this node's key.
	SelfSeen func([]ma.Multiaddr)
	// RelayChanged is called when this node becomes a relay of its zone, and when it stops being
	// one.
	RelayChanged func(relay bool)
	// Elected is called after each election of relays. backbone says whether this node is a relay or a
	// seed. The node has to stay connected to the watched members, or they count as dead.
	Elected func(backbone bool, watched []peer.ID)
}

func (c Config) withDefaults() Config {
	c.Interval = cmp.Or(c.Interval, 30*time.Second)
	c.Relays = cmp.Or(c.Relays, 4)
	c.Sizes = c.Sizes.OrDefault()
	if c.AddrFilter == nil {
		c.AddrFilter = func(a []ma.Multiaddr) []ma.Multiaddr { return a }
	}
	if c.MemberChanged == nil {
		c.MemberChanged = func(Member) {}
	}
	if c.MemberLeft == nil {
		c.MemberLeft = func(peer.ID) {}
	}
	if c.MemberLost == nil {
		c.MemberLost = func(peer.ID) {}
	}
	if c.SelfSeen == nil {
		c.SelfSeen = func([]ma.Multiaddr) {}
	}
	if c.Elected == nil {
		c.Elected = func(bool, []peer.ID) {}
	}
	if c.RelayChanged == nil {
		c.RelayChanged = func(bool) {}
	}
	return c
}

// Gossip is the part of one node in the gossip of the mesh: it publishes and reads messages on the
// topics, and keeps what it has learned.
type Gossip struct {
	cfg  Config
	host host.Host
	self peer.ID

	stop     context.CancelFunc // stops pubsub
	zone     *pubsub.Topic
	zoneSub  *pubsub.Subscription
	backbone *pubsub.Topic
	traffic  traffic

	helloQueue  chan network.Conn // dialed connections that need a hello
	helloLimit  *rate.Limiter     // see needsHello
	stopServing func()            // stops serving hellos and notices

	wakeCallbacks chan struct{} // signals new callbacks; capacity 1, as the next two
	wakeFlush     chan struct{} // signals new announcements or forwards
	wakePresence  chan struct{} // signals that the next presence is to be sent soon
	wakeAddrs     chan struct{} // signals that this node may have other addresses

	limits        neighbourLimits
	subscriptions *subscriptions

	// mu guards everything below. Nothing blocks while it is held.
	mu            sync.Mutex
	table         table
	holdings      holdings
	published     announcements
	seq           uint64
	relay         bool
	callbacks     []func()          // calls of Config's callbacks that are still to be made
	announceQueue schedule[item]    // this node's own announcements
	forwards      schedule[forward] // messages that this relay is to publish on its other topic
}

// New joins the topics on h. Afterwards the caller calls Run, or Close if it does not want to run
// the Gossip.
func New(h host.Host, cfg Config) (*Gossip, error) {
	cfg = cfg.withDefaults()
	if !ValidZone(cfg.Zone) {
		return nil, fmt.Errorf("gossip: bad zone %q", cfg.Zone)
	}
	g := &Gossip{
		cfg: cfg, host: h, self: h.ID(), holdings: newHoldings(), helloLimit: rate.NewLimiter(rate.Every(helloInterval), cfg.Sizes.HelloBurst),
		helloQueue: make(chan network.Conn, maxMembers), wakeAddrs: make(chan struct{}, 1),
		wakeCallbacks: make(chan struct{}, 1), wakeFlush: make(chan struct{}, 1), wakePresence: make(chan struct{}, 1),
		limits: neighbourLimits{peers: make(map[peer.ID]*peerLimits)},
		table:  table{self: h.ID(), members: make(map[peer.ID]*member)},
	}
	ctx, stop := context.WithCancel(context.Background())
	g.stop = stop
	if err := g.join(ctx); err != nil {
		stop()
		return nil, fmt.Errorf("join gossip: %w", err)
	}
	stopHellos := ask.Serve(h, helloProtocol, maxAnswers, helloTimeout, g.answerHello)
	stopNotices := ask.Serve(h, reportedProtocol, maxNotices, housekeeping, g.answerNotice)
	g.stopServing = func() {
		stopHellos()
		stopNotices()
	}
	return g, nil
}

// Run takes part in gossip until ctx is done, tells the mesh that this node leaves, and returns
// nil when its goroutines have ended.
func (g *Gossip) Run(ctx context.Context) error {
	notifiee := &network.NotifyBundle{ConnectedF: g.connected, DisconnectedF: g.disconnected}
	g.host.Network().Notify(notifiee)
	for _, c := range g.host.Network().Conns() {
		g.connected(nil, c)
	}
	var eg errgroup.Group
	eg.Go(func() error { return g.read(ctx, g.zoneSub, false) })
	eg.Go(func() error { return g.runHellos(ctx) })
	eg.Go(func() error { return g.runCallbacks(ctx) })
	eg.Go(func() error { return g.heartbeat(ctx) })
	eg.Go(func() error { return g.runPublisher(ctx) })
	err := eg.Wait()

	g.host.Network().StopNotify(notifiee)
	g.stopServing()
	g.leave()
	return err
}

// leave tells all zones that this node leaves, and stops pubsub.
func (g *Gossip) leave() {
	g.sayGoodbye()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	p := g.presence()
	p.Leaving = true
	sent := false
	for _, topic := range []*pubsub.Topic{g.zone, g.backbone} {
		if len(topic.ListPeers()) > 0 && topic.Publish(ctx, p.encode()) == nil {
			sent = true
		}
	}
	if sent {
		time.Sleep(50 * time.Millisecond) // pubsub cannot flush: give its writers time to send
	}
	g.zoneSub.Cancel()
	g.Close() //nolint:errcheck // it returns nil
}

// Close releases a Gossip that was never run; Run releases it by itself. Close returns nil.
func (g *Gossip) Close() error {
	g.stopServing()
	g.stop()
	return nil
}

func wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// jitter returns d, made longer or shorter at random by up to a fifth.
func jitter(d time.Duration) time.Duration {
	return time.Duration((0.8 + 0.4*mrand.Float64()) * float64(d))
}
