package origin

import (
	"context"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"syscall"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/internal/sockets"
)

const (
	// lookupHeadStart is how long a dial waits for the name server before it tries the last address.
	lookupHeadStart = 100 * time.Millisecond
	// addressTTL is how long a remembered address may be used after its look-up. An idle
	// connection to that address would be kept just as long.
	addressTTL = time.Minute
	// firstAddressHeadStart is how long a dial waits for the first address of a name before it
	// tries the others too. So all have been tried before anybody concludes that a host is
	// blocked.
	firstAddressHeadStart = 400 * time.Millisecond
	// maxAddresses is how many addresses of a name are tried at once.
	maxAddresses = 16
)

// addressBook remembers at which IP address each host was reached. A pull opens several connections,
// one after the other, and a slow name server would delay each. It is safe for concurrent use.
type addressBook struct {
	// connect is route.HostNames.Dial, or dials on Config.Network.
	connect func(ctx context.Context, d net.Dialer, network, address string) (net.Conn, error)
	known   *lru.Cache[string, knownAddress] // by HOST:PORT
}

type knownAddress struct {
	address  string // IP:PORT
	lookedUp time.Time
}

func newAddressBook(cfg Config) *addressBook {
	connect := cfg.Names.Dial
	if cfg.Network != nil {
		connect = func(ctx context.Context, d net.Dialer, _, address string) (net.Conn, error) {
			return sockets.Dial(ctx, cfg.Network, address, d.Timeout)
		}
	}
	return &addressBook{connect: connect, known: lrucache.New[string, knownAddress](maxRegistries)}
}

// dial implements dialer. It always looks the name up. It tries the remembered address only if the
// name server is slow.
func (b *addressBook) dial(ctx context.Context, network, address string, allowed addressKinds) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan dialed)
	report := func(conn net.Conn, err error) {
		select {
		case results <- dialed{conn: conn, err: err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}
	var resolved atomic.Bool
	tryAlso := func(address string, delay time.Duration) {
		if !sleep.For(ctx, delay) {
			return
		}
		if conn, err := b.connect(ctx, net.Dialer{Control: allowed.control}, network, address); err == nil {
			report(conn, nil)
		}
	}
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{DNSDone: func(info httptrace.DNSDoneInfo) {
		_, port, _ := net.SplitHostPort(address) // the dialer has checked it
		for i := 1; i < min(len(info.Addrs), maxAddresses); i++ {
			go tryAlso(net.JoinHostPort(info.Addrs[i].String(), port), firstAddressHeadStart)
		}
	}})
	go func() {
		report(b.dialName(traced, network, address, func(network, ip string, c syscall.RawConn) error {
			resolved.Store(true)
			return allowed.control(network, ip, c)
		}))
	}()
	defer time.AfterFunc(lookupHeadStart, func() {
		last, ok := b.known.Get(address)
		if !ok || time.Since(last.lookedUp) > addressTTL || resolved.Load() {
			return
		}
		tryAlso(last.address, 0)
	}).Stop()
	select {
	case d := <-results:
		return d.conn, d.err
	case <-ctx.Done():
		return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
	}
}

// dialName looks a name up, connects, and remembers the address.
func (b *addressBook) dialName(ctx context.Context, network, address string, control func(_, _ string, _ syscall.RawConn) error) (net.Conn, error) {
	conn, err := b.connect(ctx, net.Dialer{Timeout: dialTimeout, Control: control}, network, address)
	if err == nil {
		b.known.Add(address, knownAddress{conn.RemoteAddr().String(), time.Now()})
	}
	return conn, err
}
