package origin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

// Tunnel opens connections through seeds, for a host that has no egress. Implementations are safe
// for concurrent use.
type Tunnel interface {
	// Seeds returns the seeds that carry connections, the nearest first. It does not wait.
	Seeds() []string
	// AwaitSeeds waits a moment if this node has just started and still looks for the mesh.
	AwaitSeeds(ctx context.Context)
	// Dial asks a seed to connect to a target. ctx bounds this call only.
	Dial(ctx context.Context, seed string, to Target) (Carried, error)
}

// Target is where a seed is asked to connect to. Both fields are HOST:PORT.
type Target struct {
	Address  string `json:"address"`
	Registry string `json:"registry"` // the same, or the registry that has referred to Address
}

// Carried is a connection that a seed has opened.
type Carried struct {
	net.Conn
	Private bool // the server's address is not a public one
}

// RemoteAddr returns an address from which kindOfConn reads the server's kind, not the seed's.
func (c Carried) RemoteAddr() net.Addr {
	if c.Private {
		return private
	}
	return public
}

// Network makes addressKinds implement net.Addr.
func (addressKinds) Network() string { return "tunnel" }

// egress says how this host has last reached an address.
type egress uint8

const (
	usual       egress = iota // directly, or not yet
	blocked                   // through a seed
	reopened                  // directly, after it was blocked; the direct route may just be slow
	unreachable               // neither directly nor through a seed, because the seeds do not allow it
)

// headStart is how long a direct connection may take before a seed is asked too.
var headStart = [...]time.Duration{usual: 300 * time.Millisecond, blocked: 0, reopened: 3 * time.Second, unreachable: 0}

const (
	// nextSeedTime is how long one seed may take before the next is asked too.
	nextSeedTime = 300 * time.Millisecond
	// blockedPatience is how long a dial waits for a direct connection that is probably blocked.
	blockedPatience = 2 * time.Second
)

// tunnels races direct connections against those through seeds, and remembers which worked.
type tunnels struct {
	Tunnel
	last *lru.Cache[string, egress] // by HOST:PORT
}

// newTunnels returns nil for nil.
func newTunnels(t Tunnel) *tunnels {
	if t == nil {
		return nil
	}
	return &tunnels{t, lrucache.New[string, egress](maxRegistries)}
}

func (t *tunnels) egressTo(address string) egress {
	e, _ := t.last.Get(address)
	return e
}

// Tunnelled reports whether this host reaches a registry only through a seed.
func (c *Client) Tunnelled(registry string) bool {
	ep, err := c.endpoint(registry)
	return err == nil && c.tunnels != nil && c.tunnels.egressTo(hostPort(ep.base)) == blocked
}

func hostPort(u *url.URL) string { return net.JoinHostPort(strings.ToLower(u.Hostname()), portOf(u)) }

// registryKey is the key of Target.Registry in the context of a dial.
type registryKey struct{}

// dialTLS returns the DialTLSContext of a transport that verifies certificates. The handshake is a
// part of the race: many firewalls accept a connection and then look at the server's name, and a
// seed must not win with a connection that leads elsewhere.
func (t *tunnels) dialTLS(tr *http.Transport, allowed addressKinds) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		registry, _ := ctx.Value(registryKey{}).(string)
		r := dialRace{
			tunnels: t, transport: tr, allowed: allowed, to: Target{Address: strings.ToLower(address), Registry: registry},
			results: make(chan dialed), over: make(chan struct{}),
		}
		return r.run(ctx)
	}
}

// dialRace is one dial that tries the direct route and the seeds in parallel.
type dialRace struct {
	*tunnels
	transport *http.Transport
	allowed   addressKinds
	to        Target
	results   chan dialed
	over      chan struct{} // closed when nobody reads results any more

	// Used by run's goroutine alone.
	asked     []string // seeds
	seedErrs  []error  // of those that have failed
	directErr error
}

// dialed is the result of one attempt to connect.
type dialed struct {
	conn   net.Conn
	err    error
	direct bool
}

// run returns the first connection whose certificate is verified.
func (r *dialRace) run(ctx context.Context) (net.Conn, error) {
	defer close(r.over)
	before, began := r.egressTo(r.to.Address), time.Now()
	if len(r.Seeds()) > 0 {
		noteWay(ctx) // a client that fell back to the registry would meet the same firewall
	}
	go r.dialDirect(ctx) // goes on if a seed wins, to find out whether it is only slow
	ctx, cancel := context.WithTimeout(ctx, 2*dialTimeout)
	defer cancel()
	for wait := headStart[before]; ; wait = nextSeedTime {
		select {
		case <-time.After(wait):
		case d := <-r.results:
			switch {
			case d.err == nil:
				r.remember(d)
				return d.conn, nil
			case !d.direct:
				r.seedErrs = append(r.seedErrs, d.err)
			case errors.Is(d.err, ErrRefused):
				return nil, d.err
			default:
				r.directErr = d.err
				r.AwaitSeeds(ctx)
			}
		}
		r.askNextSeed(ctx)
		if len(r.seedErrs) == len(r.asked) && r.isDirectHopeless(before, time.Since(began)) {
			r.noteRefusal()
			return nil, r.failure()
		}
	}
}

// isDirectHopeless reports whether the race should stop waiting for the direct connection, after all
// seeds have failed. If that connection comes later, the next dial waits for one again.
func (r *dialRace) isDirectHopeless(before egress, waited time.Duration) bool {
	switch {
	case r.directErr != nil:
		return true
	case before == unreachable:
		return r.isRefusedRedirect()
	}
	return waited > blockedPatience && (before == blocked && len(r.asked) > 0 || before == usual && r.isRefusedRedirect())
}

// isRefusedRedirect reports whether the seeds carry this host's connections to the registry, but do
// not allow the address to which it has referred.
func (r *dialRace) isRefusedRedirect() bool {
	return errors.Is(errors.Join(r.seedErrs...), ErrNotCarried) && r.to.Address != r.to.Registry && r.egressTo(r.to.Registry) == blocked
}

func (r *dialRace) dialDirect(ctx context.Context) {
	c, err := r.transport.DialContext(ctx, "tcp", r.to.Address)
	r.finish(ctx, dialed{conn: c, err: err, direct: true})
}

// askNextSeed dials through the nearest seed that has not been asked, if there is one.
func (r *dialRace) askNextSeed(ctx context.Context) {
	for _, seed := range r.Seeds() {
		if !slices.Contains(r.asked, seed) {
			r.asked = append(r.asked, seed)
			go r.dialThrough(ctx, seed)
			return
		}
	}
}

func (r *dialRace) dialThrough(ctx context.Context, seed string) {
	c, err := r.Dial(ctx, seed, r.to)
	if err == nil && kindOfConn(c.RemoteAddr())&r.allowed == 0 {
		_ = c.Close()
		err = fmt.Errorf("%s has a private address", r.to.Address)
	}
	r.finish(ctx, dialed{conn: c, err: err})
}

// finish makes the TLS handshake on a new connection, and hands the result to run.
func (r *dialRace) finish(ctx context.Context, d dialed) {
	if d.err == nil {
		d.conn, d.err = r.handshake(ctx, d.conn)
	}
	select {
	case r.results <- d:
	case <-r.over:
		if d.err != nil {
			return
		}
		if d.direct {
			r.remember(d)
		}
		_ = d.conn.Close()
	}
}

func (r *dialRace) handshake(ctx context.Context, c net.Conn) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	noteWay(ctx)
	trust := r.transport.TLSClientConfig.Clone()
	trust.ServerName, _, _ = net.SplitHostPort(r.to.Address)
	secure := tls.Client(c, trust)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return secure, nil
}

// noteWay tells the request that has caused a dial that its host is reachable (see WhenUnreached).
// net/http would report that only after the race.
func noteWay(ctx context.Context) {
	if trace := httptrace.ContextClientTrace(ctx); trace != nil && trace.TLSHandshakeStart != nil {
		trace.TLSHandshakeStart()
	}
}

// remember records whether the direct route or a seed has worked.
func (r *dialRace) remember(d dialed) {
	switch was := r.egressTo(r.to.Address); {
	case d.direct && (was == blocked || was == unreachable):
		r.last.Add(r.to.Address, reopened)
		log.Infow("connecting directly again", "addr", r.to.Address)
	case !d.direct && was != blocked:
		r.last.Add(r.to.Address, blocked)
		log.Infow("no direct connection, using the tunnel of a seed", "addr", r.to.Address)
	}
}

// noteRefusal is called when the direct route and all seeds have failed. If a seed does not allow
// the address, noteRefusal logs a warning, and keeps later dials from waiting for a direct
// connection.
func (r *dialRace) noteRefusal() {
	if r.isRefusedRedirect() && r.egressTo(r.to.Address) == usual {
		r.last.Add(r.to.Address, unreachable)
		log.Warnw("the registry redirects to an address that the tunnel refuses: add it to --seed-tunnel-allow on the seeds",
			"origin", r.to.Registry, "addr", r.to.Address)
	}
}

// failure returns the error of a race in which every attempt has failed. The error of the direct
// attempt decides which kind of error it is.
func (r *dialRace) failure() error {
	if len(r.seedErrs) == 0 {
		return r.directErr
	}
	seedErr := r.seedErrs[0]
	if !errors.Is(seedErr, ErrNotCarried) {
		seedErr = errors.New(seedErr.Error())
	} else if r.directErr == nil {
		r.directErr = os.ErrDeadlineExceeded // another attempt would only wait again
	}
	if r.directErr == nil {
		return fmt.Errorf("through a seed: %w", seedErr)
	}
	return fmt.Errorf("through a seed: %w; directly: %w", seedErr, r.directErr)
}
