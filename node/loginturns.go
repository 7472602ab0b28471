package node

import (
	"context"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"golang.org/x/sync/singleflight"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/logins"
	"github.com/meshd-project/meshd/node/config"
)

const (
	// counterStartTime is how long a new node looks for its trusted nodes, which may be starting too.
	counterStartTime = 10 * time.Second
	// counterLookupWait is how long a login waits for the trusted nodes if earlier ones are known.
	counterLookupWait = 200 * time.Millisecond
)

// openLoginTurns makes this node count the failed logins of the nodes that trust it. It returns
// the part with which this node asks for turns for its own logins.
func openLoginTurns(cfg *config.Config, m *mesh, c *closers) *logins.Turns {
	trusted := tagPeers{cfg.Mirror.TagPeers, m}
	counter := logins.NewCounter(func(ctx context.Context, id peer.ID) bool {
		return id == m.host.ID() || len(trusted.among(ctx, []peer.AddrInfo{{ID: id}})) > 0
	})
	c.addStop(ask.Serve(m.host, logins.Protocol, logins.MaxStreams, logins.StreamTimeout, counter.Serve))
	life, stop := context.WithCancel(context.Background())
	c.addStop(stop)
	started := time.Now()
	counters := &loginCounters{lookUp: func() []peer.ID { return findCounters(life, trusted, started) }}
	return logins.New(logins.Config{
		Self: m.host.ID(), Counter: counter, Trusted: counters.get,
		Ask: func(ctx context.Context, to peer.ID, talk func(io.ReadWriter) error) error {
			m.host.Peerstore().AddAddrs(to, trusted.addrs(to), peerstore.TempAddrTTL)
			return ask.Peer(ctx, m.host, to, logins.Protocol, talk)
		},
	})
}

// findCounters returns the trusted nodes, which count failed logins. If there are none, it returns
// this node, because this may be the first node, which the others trust.
func findCounters(ctx context.Context, trusted tagPeers, started time.Time) []peer.ID {
	expected := len(trusted.mesh.cfg.P2P.Bootstrap) > 0 && slices.Contains(trusted.names, tagPeersBootstrap)
	for {
		if ids := trusted.all(ctx); len(ids) > 0 {
			return slices.DeleteFunc(ids, trusted.isLost)
		}
		mayCome := expected && time.Since(started) < counterStartTime
		if !mayCome || !sleep.For(ctx, counterLookupWait) {
			return []peer.ID{trusted.mesh.host.ID()}
		}
	}
}

// loginCounters remembers the last result of findCounters. Logins use that if a new lookup is
// slow, as it is if a trusted node is dead.
type loginCounters struct {
	lookUp  func() []peer.ID
	lookups singleflight.Group
	last    atomic.Value // []peer.ID
}

func (l *loginCounters) get(ctx context.Context) []peer.ID {
	var enough <-chan time.Time
	if l.last.Load() != nil {
		enough = time.After(counterLookupWait)
	}
	done := l.lookups.DoChan("", func() (any, error) {
		ids := l.lookUp()
		l.last.Store(ids)
		return ids, nil
	})
	select {
	case <-done:
	case <-enough:
	case <-ctx.Done():
	}
	ids, _ := l.last.Load().([]peer.ID)
	return ids
}

// lateLoginTurns implements origin.LoginTurns. It gives every turn at once until the node is
// complete, because the node serves only clients until then.
type lateLoginTurns struct{ turns *late[*logins.Turns] }

func (l lateLoginTurns) Take(ctx context.Context, login origin.Login) (origin.LoginTurn, error) {
	if turns, ok := l.turns.get(); ok {
		return turns.Take(ctx, login)
	}
	return origin.LoginTurn{End: func(origin.LoginResult) {}}, nil
}
