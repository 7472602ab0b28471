package doctor

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/reach"
	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/node/mesh/trust"
	"github.com/meshd-project/meshd/node/mesh/zonesource"
	"github.com/meshd-project/meshd/seed/storage"
)

// Level says how good or bad the result of a Check is.
type Level string

// Levels, from good to bad.
const (
	OK      Level = "ok"
	Skipped Level = "skip" // the node cannot find out
	Warn    Level = "warn"
	Fail    Level = "fail"
)

// Check is one result of `meshd doctor` and of /v1/doctor.
type Check struct {
	Level Level  `json:"level"`
	What  string `json:"what"`         // what was checked, a word or two
	Found string `json:"found"`        // the result
	Do    string `json:"do,omitempty"` // how to fix it; with Warn and Fail
}

const (
	timeout      = 8 * time.Second // of all checks together
	portTimeout  = 2 * time.Second
	maxAddresses = 8 // bootstrap addresses, and registries, that are tried
)

// Node has the settings and parts of a running node that the checks examine.
type Node struct {
	Config   *config.Config
	Started  time.Time
	Ready    func() error // nil if the node is ready, else why it is not
	Zone     zonesource.Zone
	Pulled   func() bool   // whether clients on this host have pulled through the node lately
	NextZone func() string // the inferred zone that the node will change to, "" if none
	// FailedPulls says in a sentence which pulls failed lately; "" if none did.
	FailedPulls func() string
	// BypassedPulls returns the registries whose private pulls have bypassed this node.
	BypassedPulls func() []BypassedPull
	// LargestPull returns the size of the largest image or model that was pulled since some time.
	LargestPull func(since time.Time) int64
	// Bypassed returns the registries whose layers containerd has fetched without this node since
	// the given time.
	Bypassed func(ctx context.Context, since time.Time) []string
	// UntrustedSeeds returns the seeds that would get private blobs if this node trusted them.
	UntrustedSeeds func(context.Context) []topology.Member
	// HeldBy says in a sentence which rate limits slow this host; "" if none does.
	HeldBy func() string
	Twin   func() string // the address of another host with this node's identity, "" if none is known

	// LosesLargePackets reports whether packets above some size do not reach the node at ip:port.
	LosesLargePackets func(ctx context.Context, addr string) bool

	HasProxy func() bool                // whether the node reaches registries through a proxy
	Proxied  func(registry string) bool // whether its own proxy serves a registry from the mesh

	MirrorAddr, DataAddr string // that the node listens on
	PrivilegedAddr       string // the mirror's second address, "" if the node has none

	LastExposedPassword func() *ExposedPassword // returns nil if there was none

	Own       *p2p.OwnAddrs
	Reach     *reach.Reach
	Strangers func() []string // see reach.Config

	Host      host.Host
	Gate      *trust.Gate
	Topology  *topology.Map
	Bootstrap *bootstrap.Bootstrapper
	Exchange  *exchange.Exchange
	Origin    *origin.Client
	Store     *store.Store
	Storage   *storage.Tier // nil without --seed-storage
	Reads     *Reads        // nil unless the node is a seed
}

// Examine runs all checks in parallel and returns their results in a fixed order.
func (n *Node) Examine(ctx context.Context) []Check {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	checks := []func(context.Context) []Check{
		n.checkReady, n.checkIdentity, n.checkSettings, n.checkMesh, n.checkUntrustedSeeds,
		n.checkListing, n.checkSplit, n.checkAddresses, n.checkClocks, n.checkPackets, n.checkPorts,
		n.checkPasswords, n.checkDisk, n.checkBucket, n.checkClients, n.checkSnapshotter, n.checkUnpack, n.checkDataDir, n.checkZone, n.checkRegistries,
		n.checkCredentials, n.checkReads, n.checkPulls, n.checkBypasses, n.checkCacheSize, n.checkLimits, n.checkNeighbourTables,
	}
	results := make([][]Check, len(checks))
	var wg sync.WaitGroup
	for i, check := range checks {
		wg.Go(func() { results[i] = check(ctx) })
	}
	wg.Wait()
	return slices.Concat(results...)
}

// Reword makes a check name settings as the operator gives them: by their flags, or by their keys in
// the node's file.
func (n *Node) Reword(c Check) Check {
	c.Found = n.Config.Source.Fault(c.Found)
	c.Do = n.Config.Source.Advice(c.Do)
	return c
}

func one(level Level, what, found, do string) []Check { return []Check{{level, what, found, do}} }

func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
