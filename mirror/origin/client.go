package origin

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

var log = logging.Logger("meshd/origin")

// maxRegistries is the number of registries whose behaviour a client remembers.
const maxRegistries = 4096

// Client reads from registries and passes pushes on to them. It is safe for concurrent use; see
// the package comment.
type Client struct {
	cfg               Config
	configured        map[string]*endpoint // by canonical name; never changes
	defaultTransports *transports          // for all other registries
	tunnels           *tunnels             // nil without Config.Tunnel
	tokens            *tokens
	limits            *limits
	sent              sent
	links             links
	unsupported       unsupported
	gets              *Calls[getKey, *answer]
	stalls            stalls
	contacts          contacts
	hostMirrors       hostMirrors
	hostEndpoints     hostEndpoints
	pulls             harborPulls
	agents            agents
	watcher           atomic.Pointer[func(context.Context, Refusal)]
	lockouts          sync.Map                     // *lockout by the name of the registry
	checked           *lru.Cache[access, *lockout] // of other credentials, for CheckLogin

	// sentWhole says when a mirror last ignored a sparse range, by the URL of the blob.
	sentWhole *lru.Cache[string, time.Time]
	// failedSparse says when a registry last timed out on a sparse range, by the registry's name.
	failedSparse *lru.Cache[string, time.Time]
}

// New returns a client. It fails if Validate refuses cfg or a certificate file cannot be read.
func New(cfg Config) (*Client, error) {
	return newClient(cfg, newAddressBook(cfg).dial)
}

func newClient(cfg Config, dial dialer) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Client{cfg: cfg, configured: make(map[string]*endpoint), agents: newAgents()}
	c.stalls.known = lrucache.New[string, stall](maxRegistries)
	c.gets = NewCalls[getKey, *answer]()
	c.gets.single, c.gets.origin = true, func(k getKey) string { return k.registry }
	c.contacts.known = lrucache.New[string, contact](maxRegistries)
	c.contacts.first.known = lrucache.New[string, dialSeries](maxRegistries)
	c.hostMirrors = hostMirrors{dial, lrucache.New[hostmirrors.Mirror, *hostMirror](maxRegistries)}
	c.hostEndpoints = hostEndpoints{dial: dial, known: lrucache.New[string, hostEndpoint](maxHostEndpoints)}
	c.checked = lrucache.New[access, *lockout](maxChecked)
	c.pulls = newHarborPulls()
	c.limits = newLimits()
	c.tunnels = newTunnels(cfg.Tunnel)
	c.sent.known = lrucache.New[sentKey, time.Time](maxSent)
	c.failedSparse = lrucache.New[string, time.Time](maxRegistries)
	c.sentWhole = lrucache.New[string, time.Time](maxSentWhole)
	c.links.known = lrucache.New[linkKey, link](maxLinks)
	c.unsupported.known = lrucache.New[unsupportedKey, unsupportedKind](maxUnsupported)
	c.tokens = newTokens(c.fetchToken)
	c.defaultTransports = newTransports(dial, &tls.Config{MinVersion: tls.VersionTLS12})
	for _, r := range cfg.Registries {
		name, err := canonicalRegistry(r.Host)
		if err != nil {
			return nil, err
		}
		if c.configured[name], err = newEndpoint(cfg, dial, name, r); err != nil {
			return nil, fmt.Errorf("origin: registry %s: %w", name, err)
		}
		ep := c.configured[name]
		ep.tunnels = c.tunnels
		for _, a := range ep.addresses {
			if a.mirror {
				a.state = newMirror(a.base.String(), ep.at(a))
			}
		}
	}
	return c, nil
}

// Listed reports whether the configuration names a registry. All names of Docker Hub count as one.
func (c *Client) Listed(registry string) bool {
	name, err := canonicalRegistry(registry)
	return err == nil && c.configured[name] != nil
}

// Close cancels requests without an answer, waits for their goroutines and closes idle connections.
// Open bodies stay readable. Later requests fail with ErrClosed.
func (c *Client) Close() error {
	c.tokens.fetches.Close()
	c.gets.Close()
	c.hostMirrors.closeIdle()
	c.hostEndpoints.closeIdle()
	c.defaultTransports.CloseIdle()
	for _, ep := range c.configured {
		ep.connections().closeIdle()
	}
	return nil
}
