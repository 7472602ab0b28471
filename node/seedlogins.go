package node

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/config"
)

const (
	// maxSeedLogins is the most registries from which a seed reads private blobs. Each needs a
	// protocol (loginProtocol), and peers remember only 128 protocols of a node.
	maxSeedLogins = 64
	// loginTime is how long a seed waits for its credentials, and how long it reuses the outcome.
	// Reading them may start a credential helper.
	loginTime = 5 * time.Second
)

// loginProtocol returns the protocol that a seed advertises to show that it has credentials for a
// registry. The protocol has no messages.
func loginProtocol(registry string) protocol.ID {
	return protocol.ID("/meshd/login/1/" + oci.Canonical(registry))
}

// seedLogins implements exchange.SeedLogins. Any member can claim to have credentials, so it counts
// only trusted seeds.
type seedLogins struct {
	seeds   *seedTable
	trusted *trustedSeeds
	client  *origin.Client
	own     map[protocol.ID]*seedLogin // never changes
}

// seedLogin is the last outcome of reading this seed's credentials for one registry.
type seedLogin struct {
	mu     sync.Mutex // guards the fields below; held while the credentials are read
	at     time.Time
	header string
	err    error
}

// newSeedLogins tells other nodes for which registries this one reads private blobs. It returns nil
// if private blobs are to stay away from seeds.
func newSeedLogins(cfg *config.Config, m *mesh, client *origin.Client) exchange.SeedLogins {
	if cfg.Seeds.Private == config.PrivateNone {
		return nil
	}
	l := seedLogins{m.seeds, m.trustedSeeds, client, make(map[protocol.ID]*seedLogin)}
	for _, r := range cfg.Origin.Registries {
		if cfg.Seed && r.Credentials != "" && len(l.own) < maxSeedLogins {
			l.own[loginProtocol(r.Host)] = new(seedLogin)
			m.host.SetStreamHandler(loginProtocol(r.Host), func(s network.Stream) { _ = s.Reset() })
		}
	}
	return l
}

func (l seedLogins) Any(registry string) bool {
	p := loginProtocol(registry)
	return l.own[p] != nil || len(l.trusted.with(p)) > 0
}

func (l seedLogins) Has(seed peer.ID, registry string) bool {
	return l.trusted.has(seed) && l.seeds.speaks(seed, loginProtocol(registry))
}

func (l seedLogins) Authorization(ctx context.Context, registry string) (string, error) {
	login := l.own[loginProtocol(registry)]
	if login == nil {
		return "", nil
	}
	login.mu.Lock()
	defer login.mu.Unlock()
	if time.Since(login.at) > loginTime {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loginTime) // others use the outcome too
		defer cancel()
		login.header, login.err = l.client.Authorization(ctx, registry)
		login.at = time.Now()
	}
	return login.header, login.err
}
