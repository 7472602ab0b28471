package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/routecheck"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

var log = logging.Logger("meshd/proxy")

// Config configures a Proxy. A zero duration or number means its default.
type Config struct {
	// Rules are tried in order; the first match decides. Default none.
	Rules []Rule
	// Registries go through the mesh if no rule matches. Default none.
	Registries []Registry
	// Proxied returns the registries for which setup has made the node a client's proxy. While
	// there are any, they replace Registries for clients on this machine, and those clients may
	// use all ports. It is called for each connection or request. Default none.
	Proxied func() []string
	// Onward are the proxies through which direct traffic of clients on this machine continues.
	// Default none.
	Onward *route.Proxies
	// Guard returns the check that the Dialer applies to addresses. Required with Onward.
	Guard func(named bool) route.Control
	// CA signs certificates for the hosts that go through the mesh. Required.
	CA *CA
	// Access is that of the mirror. Required.
	Access Access
	// Checks responds to the made-up images of setup and doctor. Default none.
	Checks *routecheck.Node

	// DialTimeout is how long connecting to the target of a tunnel may take. Default 10 s.
	DialTimeout time.Duration
	// IdleTimeout ends a tunnel or forwarded request after this time without a byte in either
	// direction. It has to be long, because a registry may need minutes to store a large layer
	// after the last byte of a push. Default 10 min.
	IdleTimeout time.Duration
	// LastTimeout replaces IdleTimeout for tunnels while the proxy stops. Default 2 s.
	LastTimeout time.Duration
	// ConnState, if not nil, is called for connections inside CONNECT: for intercepted ones like
	// http.Server.ConnState, for tunnels with StateActive at the start and StateClosed at the end.
	// It must not block.
	ConnState func(net.Conn, http.ConnState)
	// MaxTunnels is how many CONNECTs, intercepted ones included, and requests without TLS are
	// served at once for one host and port. All hosts together may have twice as many. Default
	// 1024.
	MaxTunnels int
}

func (c Config) withDefaults() Config {
	c.DialTimeout = cmp.Or(c.DialTimeout, 10*time.Second)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 10*time.Minute)
	c.LastTimeout = cmp.Or(c.LastTimeout, 2*time.Second)
	c.MaxTunnels = cmp.Or(c.MaxTunnels, 1024)
	if c.ConnState == nil {
		c.ConnState = func(net.Conn, http.ConnState) {}
	}
	return c
}

// Origin gives access to registries. Implementations are safe for concurrent use.
type Origin interface {
	// Direct returns the address of a registry's host, and a transport that sends requests only
	// there. Callers use the path /v2/ wherever the registry has its API. The transport returns
	// redirects and challenges to its caller.
	Direct(registry string) (*url.URL, http.RoundTripper, error)
	// RelayToTokenServer sends a request to a token server that the registry has named.
	RelayToTokenServer(registry string, r *http.Request) (*http.Response, error)
	// AdoptToken replaces the node's token for a login by a client's, or by none if that is "".
	AdoptToken(ref oci.Ref, login, token string, life time.Duration)
	// AcceptsLogin reports whether "docker login" would succeed.
	AcceptsLogin(ctx context.Context, registry, login string) bool
	// RefusesAllLogins reports whether the 401 to a login is only a sign of an outage.
	RefusesAllLogins(ctx context.Context, registry string) bool
}

// Access decides who may read what in an outage. [names.Resolver] implements it.
type Access interface {
	// Away reports whether the registry has just failed to respond about a repository.
	Away(oci.Ref) bool
	// LimitedWithoutLogin reports whether a repository has got a 429, and no login has read it.
	LimitedWithoutLogin(oci.Ref) bool
	// NoteRefusal records a refusal that the mirror has not seen.
	NoteRefusal(names.Caller)
	// NoteToken records that a login has got a new token, whose rights may differ.
	NoteToken(names.Caller)
}

// Dialer connects to HOST:PORT for a client. After name resolution it refuses addresses that
// clients may not reach. If named is true, the configuration names the host, and loopback and
// link-local addresses are allowed. A Dialer is safe for concurrent use and returns when ctx ends.
type Dialer func(ctx context.Context, address string, named bool) (net.Conn, error)

// Proxy answers requests that Match. See the package comment.
type Proxy struct {
	cfg    Config
	policy *policy
	mirror http.Handler
	origin Origin
	dial   Dialer
	direct *route.Pool[way] // for tunnels and requests without TLS

	tokens       tokens
	tokenServers *lru.Cache[tokenPlace, *tokenServer]
	challenges   *lru.Cache[challengeKey, []string] // the last ones, as clients have got them

	tunnels *tunnels
	inner   *http.Server // serves intercepted connections
	queue   *queue       // hands them to inner
}

// New returns a proxy that lets the mirror m answer pulls. It fails if the name or address of a
// registry is invalid.
func New(cfg Config, m http.Handler, o Origin, dial Dialer) (*Proxy, error) {
	cfg = cfg.withDefaults()
	policy, err := newPolicy(cfg.Rules, cfg.Registries)
	if err != nil {
		return nil, fmt.Errorf("proxy: %w", err)
	}
	policy.proxied = cfg.Proxied
	p := &Proxy{
		cfg: cfg, policy: policy, mirror: m, origin: o, dial: dial,
		tunnels: newTunnels(cfg.MaxTunnels), queue: newQueue(), tokens: newTokens(),
		tokenServers: lrucache.New[tokenPlace, *tokenServer](maxRemembered),
		challenges:   lrucache.New[challengeKey, []string](maxRemembered),
	}
	p.direct = route.NewPool(p.newTransport)
	p.inner = p.newInner()
	return p, nil
}

// Serve serves intercepted connections. It returns when Shutdown begins.
func (p *Proxy) Serve() error {
	if err := p.inner.Serve(p.queue); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Shutdown refuses new tunnels and waits for running requests and tunnels. When ctx ends, it cuts
// the rest. A tunnel also ends when nothing passes for Config.LastTimeout.
func (p *Proxy) Shutdown(ctx context.Context) error {
	p.tunnels.drain(p.cfg.LastTimeout)
	err := p.inner.Shutdown(ctx)
	if err != nil {
		err = p.inner.Close()
	}
	p.tunnels.wait(ctx)
	p.direct.CloseIdle()
	return err
}

// EndIdleTunnels makes every tunnel end when nothing passes for Config.LastTimeout. Unlike Shutdown,
// it refuses nobody.
func (p *Proxy) EndIdleTunnels() { p.tunnels.limitIdle(p.cfg.LastTimeout) }

// Match reports whether a client sends a request to its proxy.
func Match(r *http.Request) bool { return r.Method == http.MethodConnect || r.URL.IsAbs() }

// ServeHTTP implements [http.Handler] for requests that Match.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodConnect {
		p.connect(w, r)
	} else {
		p.absolute(w, r)
	}
}

// connect serves CONNECT HOST:PORT.
func (p *Proxy) connect(w http.ResponseWriter, r *http.Request) {
	t, err := parseTarget(r.Host, "")
	if err == nil && t.port == "" {
		err = errTarget
	}
	if err != nil {
		refusef(http.StatusBadRequest, "CONNECT %s: want HOST:PORT", r.Host).writeConnect(w)
		return
	}
	d, err := p.policy.decide(t, "", r.RemoteAddr)
	switch {
	case err != nil:
	case d.action == Mesh:
		err = p.intercept(w, d)
	default:
		err = p.tunnel(w, r, d)
	}
	if err != nil {
		log.Debugw("tunnel refused", "addr", t.String(), "peer", r.RemoteAddr, "err", err)
		refusalOf(t, err).writeConnect(w)
	}
}

// absolute serves a proxy request for http://HOST/….
func (p *Proxy) absolute(w http.ResponseWriter, r *http.Request) {
	t, err := parseTarget(r.URL.Host, "80")
	if err != nil || r.URL.Scheme != "http" {
		refusef(http.StatusBadRequest, "want http://HOST[:PORT]/ or CONNECT HOST:PORT").write(w)
		return
	}
	d, err := p.policy.decide(t, "80", r.RemoteAddr)
	var release func()
	if err == nil {
		release, err = p.tunnels.takeSlot(t)
	}
	if err != nil {
		log.Debugw("request refused", "addr", t.String(), "peer", r.RemoteAddr, "err", err)
		refusalOf(t, err).write(w)
		return
	}
	defer release()
	if d.action == Mesh {
		p.serveRegistry(w, r, d)
	} else {
		p.forwardDirect(w, r, d)
	}
}
