package files

import (
	"context"
	"crypto/x509"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/files/reads"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/origin/file"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

// Config configures New.
type Config struct {
	// Allow lists the hosts whose files this node reads for peers, and whose URLs it tells seeds.
	// It may list addresses of this machine.
	Allow file.Hosts
	// Gateway lists the hosts from which clients of the gateway may get files. These are the
	// requests with gateway.Request.Listed.
	Gateway file.Hosts
	// RootCAs returns the authorities to trust for HTTPS, nil for those of the system. It is called
	// for each request.
	RootCAs func() *x509.CertPool
	// Control checks addresses before a connection is made, except for those that Allow or Gateway
	// list as addresses.
	Control func(network, address string, c syscall.RawConn) error
	// Proxies says which requests go through a proxy. nil means none.
	Proxies *route.Proxies
	// Own returns an error for the addresses and ports at which this node itself listens. They are
	// refused even if they are listed.
	Own func(network, address string, c syscall.RawConn) error
	// MeshKey returns the mesh key. The key for hashes of private headers is derived from it.
	// Nodes with different mesh keys, as during a rotation, share no private files.
	MeshKey func() []byte
	// Reader reads files for clients, and Direct passes on those that the mesh does not deliver.
	Reader *content.Reader
	Direct *content.Direct
	// Hub is the hub for models and datasets, nil if there is none.
	Hub *Hub
}

// Exchange transfers the files. exchange.Exchange implements it.
type Exchange interface {
	Fetch(ctx context.Context, q fetch.Request, progress func(int64)) error
	Pull(name digest.Digest) (exchange.Pull, bool)
	HasRoom([]fetch.Request) bool
}

// Mesh is what Files needs of a complete node.
type Mesh struct {
	Host     host.Host
	Exchange Exchange
	// Reads is for files without a digest.
	Reads reads.Config
	// Address returns a member's address to show to users, "" if unknown.
	Address func(peer.ID) string
	// Used is called for each file of the hub that a client has read and that is complete on this
	// node. It may be nil.
	Used func(exchange.Used)
}

// Files distributes plain files through the mesh. It implements gateway.Files.
type Files struct {
	cfg           Config
	mesh          Mesh         // may be read once joined is set
	reads         *reads.Table // likewise
	joined        atomic.Bool
	client        *file.Client // for all requests but those of the gateway
	gatewayClient *file.Client // for the gateway, on connections of its own
	hubClient     *file.Client // for the hub; nil if there is none

	hasher *file.Hasher // for the headers of private files

	hubLimited atomic.Int64 // when the hub last limited an anonymous request, in Unix seconds

	stop func() // stops answering peers

	sources   *lru.Cache[digest.Digest, source]    // where the files of these names are read
	conflicts *lru.Cache[digest.Digest, conflict]  // files that have come with another content
	spoiled   *lru.Cache[digest.Digest, time.Time] // when a client first got bytes that failed their digest
	git       *gitChecks

	mu   sync.Mutex
	refs map[digest.Digest]int // how many open contents need the source of each file
}

// Limits of what is remembered. A source is a URL and some headers.
const (
	maxSources  = 2048
	conflictTTL = time.Minute
	maxStreams  = 1024 // streams of peers served at the same time
)

// New returns Files that give each client the file from its server, until Join.
func New(cfg Config) *Files {
	f := &Files{
		cfg: cfg, refs: make(map[digest.Digest]int), sources: lrucache.New[digest.Digest, source](maxSources),
		conflicts: lrucache.New[digest.Digest, conflict](maxSources),
		spoiled:   lrucache.New[digest.Digest, time.Time](maxSources),
		git:       newGitChecks(), hasher: file.NewHasher(cfg.MeshKey),
	}
	f.client = file.New(file.Config{Control: f.control(cfg.Allow.HasAddress), Proxies: cfg.Proxies, RootCAs: cfg.RootCAs})
	f.gatewayClient = file.New(file.Config{Control: f.control(cfg.Gateway.HasAddress), Proxies: cfg.Proxies, RootCAs: cfg.RootCAs})
	if h := cfg.Hub; h != nil {
		f.hubClient = file.New(file.Config{Control: f.control(h.mayBeAt), Proxies: h.Proxies, RootCAs: h.RootCAs})
	}
	f.stop = func() {}
	return f
}

// Join makes files come from the mesh, and answers the questions of peers from now on. Clients may be
// using f already.
func (f *Files) Join(m Mesh) {
	f.mesh = m
	f.reads = reads.New(m.Reads)
	stop := ask.Serve(m.Host, Protocol, maxStreams, askTimeout, f.serve)
	f.stop = func() {
		stop()
		f.reads.Close()
	}
	f.joined.Store(true)
}

// Joined implements hub.Files.
func (f *Files) Joined() bool { return f.joined.Load() }

// Close stops answering peers and waits for running answers.
func (f *Files) Close() error {
	f.stop()
	err := errors.Join(f.client.Close(), f.gatewayClient.Close())
	if f.hubClient != nil {
		err = errors.Join(err, f.hubClient.Close())
	}
	return err
}

// Stat implements gateway.Files.
func (f *Files) Stat(ctx context.Context, a gateway.Request) (gateway.File, error) {
	r, err := file.Parse(a.URL, a.Header, a.Filter)
	if err != nil {
		return nil, clientError(err)
	}
	client := f.client
	if a.Listed {
		r.Hosts, client = f.cfg.Gateway, f.gatewayClient
	}
	v := &fileVersion{files: f, source: source{client: client, request: r}}
	err = v.negotiate(ctx, a)
	if err != nil {
		return nil, clientError(err)
	}
	v.source.version = v.info.Version
	v.source.personal = v.info.Personal
	if err := v.setName(a.Digest); err != nil {
		return nil, err
	}
	v.etag = v.tag()
	if store.IsFile(v.name) {
		v.chooseRead(ctx, a)
	}
	if err := f.checkConflict(v.name); err != nil {
		return nil, err
	}
	return v, nil
}
