package tags

import (
	"cmp"
	"context"
	"crypto/sha256"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/multiformats/go-multiaddr"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/names"
)

var log = logging.Logger("meshd/tags")

const (
	askedNodes = 2               // how many trusted nodes are asked for a current response, one after the other
	askTimeout = 5 * time.Second // for one node
	maxStreams = 1024            // streams of peers served at the same time: a rollout asks at once
	maxLookups = 768             // of those, how many may wait for one registry
)

// Config says whom to ask, and how to answer.
type Config struct {
	Resolver *names.Resolver
	// Trusted returns a few nodes whose reports this node uses, the same on all nodes. This node may be
	// among them.
	Trusted func(ctx context.Context) []peer.ID
	// Believed returns those of the given nodes whose reports this node uses.
	Believed func(ctx context.Context, nodes []peer.AddrInfo) []peer.ID
	// Seeds returns the other seeds that can be used now. It does not wait.
	Seeds func() []peer.AddrInfo
	// Members returns how many members this node knows. It may be nil.
	Members func() int
	// Directory finds the nodes that know a name.
	Directory Directory
	// Mirrors returns the mirrors that name the tags of a registry for a runtime. It may be nil.
	Mirrors func(registry string, runtime names.Runtime) []hostmirrors.Mirror
}

// Handler answers one question of a member.
type Handler = func(ctx context.Context, from peer.ID, s io.ReadWriter) error

// Network carries questions between nodes, as package ask does.
type Network interface {
	ID() peer.ID
	Ask(ctx context.Context, to peer.ID, talk func(io.ReadWriter) error) error
	Serve(Handler) (stop func())
}

// Libp2p is the Network of a running node.
type Libp2p struct {
	host.Host
	// Addrs returns addresses of a node that the host may not know. It may be nil.
	Addrs func(peer.ID) []multiaddr.Multiaddr
}

// Ask implements Network.
func (n Libp2p) Ask(ctx context.Context, to peer.ID, talk func(io.ReadWriter) error) error {
	if n.Addrs != nil {
		n.Peerstore().AddAddrs(to, n.Addrs(to), peerstore.TempAddrTTL)
	}
	return ask.Peer(ctx, n.Host, to, Protocol, talk)
}

// Serve implements Network.
func (n Libp2p) Serve(h Handler) (stop func()) {
	return ask.Serve(n.Host, Protocol, maxStreams, askTimeout, h)
}

// Tags connects the resolver of this node with those of others. It implements names.Witnesses.
type Tags struct {
	cfg     Config
	network Network
	lookups *share.Slots // questions of peers, by registry
	news    *news
	logins  askedLogins
	// confirmedBy has, for each repository, the node that last reported a grant for one of its
	// tags or manifests. That node is asked about the parts of the image too, for which the Directory
	// would not find it.
	confirmedBy *lru.Cache[oci.Ref, peer.ID]

	mu        sync.Mutex                  // guards announced, and orders the calls of Provide and Withdraw
	announced map[digest.Digest]time.Time // when each key was last announced
}

// New returns Tags that can ask other nodes at once. It answers questions and sends news only
// while Run is running.
func New(cfg Config, n Network) *Tags {
	t := &Tags{cfg: cfg, network: n, announced: make(map[digest.Digest]time.Time), lookups: share.New(maxStreams, maxLookups)}
	t.news = newNews(t)
	t.logins = newAskedLogins()
	t.confirmedBy = lrucache.New[oci.Ref, peer.ID](maxOutboxes)
	return t
}

// Run answers other nodes, tells trusted ones the news, and keeps the Directory up to date, until ctx
// is done.
func (t *Tags) Run(ctx context.Context) error {
	defer t.network.Serve(t.answer)()
	var all sync.WaitGroup
	all.Go(func() { t.news.run(ctx) })
	all.Go(func() { t.news.retellDropped(ctx) })
	for ok := true; ok; ok = sleep.For(ctx, announceInterval) {
		t.announceAll()
	}
	all.Wait()
	return nil
}

// Ask implements names.Witnesses.
func (t *Tags) Ask(ctx context.Context, q names.Question) []names.Report {
	if !q.Mode.AsksRegistry() {
		return t.recall(ctx, q)
	}
	for _, id := range first(askedNodes, q.Name, t.cfg.Trusted(ctx)) {
		if reports := t.askOne(ctx, id, q); len(reports) > 0 {
			return reports
		}
	}
	return nil
}

// askOne returns the report of one node, which may be this one, or none.
func (t *Tags) askOne(ctx context.Context, id peer.ID, q names.Question) []names.Report {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var rep names.Report
	var err error
	if id == t.network.ID() {
		rep, err = t.cfg.Resolver.Answer(ctx, q)
	} else {
		rep, err = t.askPeer(ctx, id, q)
	}
	if err != nil {
		return nil
	}
	rep.From = id.String()
	return []names.Report{rep}
}

// first returns up to count different nodes, those that rank first for a name. The node that ranks
// first for the whole repository is always among the first two. So one witness hears of all names
// in a repository, and its refusal of the repository counts for all of them.
func first(count int, n names.Name, nodes []peer.ID) []peer.ID {
	nodes = ranked(encodeName(n).String(), nodes)
	if len(nodes) > askedNodes {
		forRepository := ranked(n.Ref.String(), nodes)[0]
		if i := slices.Index(nodes, forRepository); i > 1 {
			nodes = slices.Insert(slices.Delete(nodes, i, i+1), 1, forRepository)
		}
	}
	return nodes[:min(count, len(nodes))]
}

// ranked returns the different nodes in their order for a key, by rendezvous hashing.
func ranked(key string, nodes []peer.ID) []peer.ID {
	rank := make(map[peer.ID]string)
	for _, id := range nodes {
		sum := sha256.Sum256([]byte(key + "\x00" + string(id)))
		rank[id] = string(sum[:])
	}
	return slices.SortedFunc(maps.Keys(rank), func(a, b peer.ID) int { return cmp.Compare(rank[a], rank[b]) })
}
