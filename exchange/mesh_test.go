package exchange

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	mrand "math/rand/v2"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/e2e/table"
	"github.com/meshd-project/meshd/e2e/testlog"
	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/blobid"
	"github.com/meshd-project/meshd/internal/fetch"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		table.Print(os.Stderr)
		os.Exit(code)
	}))
}

var testRef = swarm.OriginRef{Registry: "registry.example:5000", Repository: "team/app"}

// content returns n bytes that depend on seed alone, and their digest.
func content(n int, seed byte) ([]byte, digest.Digest) {
	b := make([]byte, n)
	_, _ = mrand.NewChaCha8([32]byte{seed}).Read(b)
	return b, digest.FromBytes(b)
}

// fakeOrigin serves blobs from memory and counts requests and bytes.
type fakeOrigin struct {
	mu      sync.Mutex
	blobs   map[digest.Digest][]byte
	fail    error         // what every call of Blob returns, if not nil
	noRange bool          // sends the whole blob whatever range is asked for
	noSize  bool          // tells no size, like a chunked answer
	cut     int64         // > 0: each body breaks off after so many bytes
	gate    chan struct{} // not nil: bodies block until it is closed, see before
	before  int64         // bytes that a body sends before it blocks at gate
	auth    string        // the header that clients have to send
	slow    time.Duration // before each read
	link    chan struct{} // if set, all requests share one link: a slow read takes its one place, for 32 KiB
	vanish  bool          // only the first call of Blob finds the blob
	badAt   int64         // > 0: the next body that has the byte at this offset has it wrong

	thenBadAt int64 // takes the place of badAt after that body

	requests atomic.Int64
	sent     atomic.Int64
	open     atomic.Int64
}

var (
	errNotFoundAtOrigin = errors.New("404 at origin")
	errNoRange          = errors.New("origin ignores ranges")
	errDenied           = errors.New("401 at origin")
)

func newOrigin(blobs ...[]byte) *fakeOrigin {
	o := &fakeOrigin{blobs: make(map[digest.Digest][]byte)}
	for _, b := range blobs {
		o.blobs[digest.FromBytes(b)] = b
	}
	return o
}

func (o *fakeOrigin) Blob(ctx context.Context, q OriginRequest) (OriginBody, error) {
	first := o.requests.Add(1) == 1
	o.mu.Lock()
	defer o.mu.Unlock()
	b, ok := o.blobs[q.Digest]
	size := int64(len(b))
	switch {
	case o.fail != nil:
		return OriginBody{}, o.fail
	case !ok, o.vanish && !first:
		return OriginBody{}, errNotFoundAtOrigin
	case q.Authorization != o.auth:
		return OriginBody{}, errDenied
	case q.Off > 0 && o.noRange:
		return OriginBody{}, errNoRange
	}
	ranged := q.N >= 0 && !o.noRange
	if !ranged {
		q.Off, q.N = 0, size
	}
	q.N = min(q.N, size-q.Off)
	if o.badAt > 0 && q.Off <= o.badAt && o.badAt < q.Off+q.N {
		b = bytes.Clone(b)
		b[o.badAt] ^= 1
		o.badAt, o.thenBadAt = o.thenBadAt, 0
	}
	body := &fakeBody{o: o, r: bytes.NewReader(b[q.Off : q.Off+q.N]), ctx: ctx, gate: o.gate, before: o.before, cut: o.cut, slow: o.slow}
	o.open.Add(1)
	if o.noSize {
		size = -1
	}
	return OriginBody{ReadCloser: body, Size: size, Offset: q.Off, Ranged: ranged}, nil
}

func (o *fakeOrigin) Listed(registry string) bool { return registry == testRef.Registry }

func (o *fakeOrigin) Classify(err error) (swarm.OriginErrorKind, time.Duration) {
	switch {
	case errors.Is(err, errNotFoundAtOrigin):
		return swarm.OriginNotFound, 0
	case errors.Is(err, errDenied):
		return swarm.OriginUnauthorized, 0
	case errors.Is(err, errNoRange):
		return swarm.OriginNoRange, 0
	}
	return swarm.OriginUnreachable, 0
}

type fakeBody struct {
	o      *fakeOrigin
	r      *bytes.Reader
	ctx    context.Context
	gate   chan struct{}
	before int64
	cut    int64
	slow   time.Duration
	read   int64
	once   sync.Once
}

func (b *fakeBody) Read(p []byte) (int, error) {
	if b.read < b.before {
		p = p[:min(int64(len(p)), b.before-b.read)]
	} else if b.gate != nil {
		select {
		case <-b.gate:
		case <-b.ctx.Done():
			return 0, b.ctx.Err()
		}
	}
	if link := b.o.link; link != nil {
		link <- struct{}{}
		defer func() { <-link }()
		p = p[:min(len(p), 32<<10)]
	}
	if b.slow > 0 {
		select {
		case <-time.After(b.slow):
		case <-b.ctx.Done():
			return 0, b.ctx.Err()
		}
		p = p[:min(len(p), 64<<10)]
	}
	if b.cut > 0 && b.read >= b.cut {
		return 0, io.ErrUnexpectedEOF
	}
	if b.cut > 0 {
		p = p[:min(int64(len(p)), b.cut-b.read)]
	}
	n, err := b.r.Read(p)
	b.read += int64(n)
	b.o.sent.Add(int64(n))
	return n, err
}

func (b *fakeBody) Close() error {
	b.once.Do(func() { b.o.open.Add(-1) })
	return nil
}

// node is one meshd without its mirror and its DHT.
type node struct {
	*Exchange
	t        testing.TB
	host     host.Host
	st       *store.Store
	member   swarm.Member
	dataAddr string
	cancel   context.CancelFunc
	ended    chan error
	once     sync.Once
}

type nodeConfig struct {
	zone   string
	seed   bool
	origin Origin
	dir    string
	edit   func(*Config)
	listen func(net.Listener) net.Listener
	find   Providers
	gossip Gossip

	capacity int64 // of the store

	host host.Host      // not nil: a simulated host
	port *hosttest.Port // the data port of a simulated host
}

// transport returns the network under a node's data port.
func (c nodeConfig) transport(t testing.TB) dataport.Transport {
	t.Helper()
	if c.port != nil {
		return c.port
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if c.listen != nil {
		l = c.listen(l)
	}
	return dataport.TCP{Listener: l}
}

func startNode(t testing.TB, c nodeConfig) *node {
	t.Helper()
	testlog.To(t)
	h := c.host
	if h == nil {
		h = hosttest.Loopback(t)
	}
	if c.dir == "" {
		c.dir = t.TempDir()
	}
	st, err := store.Open(store.Config{Dir: c.dir, Capacity: c.capacity, PieceSize: func(n int64) int64 { return swarm.LayoutOf(n).PieceSize }})
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{
		Zone: c.zone, Seed: c.seed, Transport: c.transport(t), Reannounce: -1, Swarm: swarm.DefaultConfig(),
	}
	if c.host != nil {
		cfg.ProcDir = t.TempDir()
	}
	addr := cfg.Transport.Addr().String()
	if c.edit != nil {
		c.edit(&cfg)
	}
	x, err := New(cfg, h, st, c.origin, c.find, c.gossip)
	if err != nil {
		t.Fatal(err)
	}
	n := &node{
		Exchange: x, t: t, host: h, st: st, ended: make(chan error, 1),
		member: swarm.Member{ID: swarm.PeerID(h.ID()), Zone: c.zone, Seed: c.seed}, dataAddr: addr,
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel = cancel
	go func() { n.ended <- x.Run(ctx) }()
	t.Cleanup(n.stop)
	return n
}

// stop ends a node in the same order as the daemon.
func (n *node) stop() {
	n.once.Do(func() {
		n.cancel()
		if err := <-n.ended; err != nil {
			n.t.Errorf("run: %v", err)
		}
		if err := n.st.Close(); err != nil {
			n.t.Errorf("close store: %v", err)
		}
		_ = n.host.Close()
	})
}

// mesh connects nodes and makes them members of one mesh.
func mesh(t testing.TB, nodes ...*node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for i, a := range nodes {
		for _, b := range nodes[i+1:] {
			if err := a.host.Connect(ctx, peer.AddrInfo{ID: b.host.ID(), Addrs: b.host.Addrs()}); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, a := range nodes {
		for _, b := range nodes {
			if a != b {
				a.SetMember(b.member, b.dataAddr)
			}
		}
	}
}

// simulatedMesh starts a mesh of simulated hosts, for a test with a virtual clock. The default zone is "a".
func simulatedMesh(t *testing.T, configs ...nodeConfig) (nodes []*node) {
	t.Helper()
	hosts, ports := simulated(t, len(configs))
	for i, c := range configs {
		c.zone, c.host, c.port = cmp.Or(c.zone, "a"), hosts[i], ports.Listen(fmt.Sprint("host", i))
		nodes = append(nodes, startNode(t, c))
	}
	mesh(t, nodes...)
	return nodes
}

var testRepository = wire.RefOf(testRef)

// nameOf returns the name in the store of a blob of testRef.
func nameOf(d digest.Digest) digest.Digest { return storeName(want(d, -1)) }

func want(d digest.Digest, size int64) fetch.Request {
	return fetch.Request{Digest: d, Size: size, Ref: wire.RefOf(testRef), From: fetch.Mesh}
}

// getPiece requests a piece of a blob of testRef from a peer's data port. header may be nil.
func (n *node) getPiece(ctx context.Context, from peer.ID, d digest.Digest, i swarm.PieceIndex, header http.Header) (*http.Response, error) {
	all := http.Header{wire.HeaderProof: {blobid.Proof(nameOf(d), string(n.self))}}
	maps.Copy(all, header)
	return n.port.Get(ctx, from, wire.PiecePath(nameOf(d), i), all)
}

// pull reads a whole blob.
func (n *node) pull(w fetch.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute) // for slow machines
	defer cancel()
	h, err := n.Open(ctx, w)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	r, err := h.Reader(0, -1)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	defer context.AfterFunc(ctx, func() { _ = r.Close() })()
	b := bytes.NewBuffer(make([]byte, 0, max(h.Size(), 0)+bytes.MinRead)) // growing it takes long
	_, err = r.WriteTo(b)
	return b.Bytes(), err
}

// mustPull pulls a blob and checks its content.
func (n *node) mustPull(w fetch.Request, data []byte) {
	n.t.Helper()
	got, err := n.pull(w)
	if err != nil {
		n.t.Errorf("pull: %v", err)
	} else if !bytes.Equal(got, data) {
		n.t.Errorf("pulled %d bytes, which differ from the blob's %d", len(got), len(data))
	}
}

// pullAll pulls a blob on all nodes at once.
func pullAll(nodes []*node, w fetch.Request, data []byte) {
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() { n.mustPull(w, data) })
	}
	wg.Wait()
}

func copies(o *fakeOrigin, data []byte) string {
	return fmt.Sprintf("%.4f", float64(o.sent.Load())/float64(len(data)))
}

// sentWithoutRaces returns how many bytes the origin has sent for a pull of size bytes, less those
// that races have read a second time: a slow machine makes any pull slow. It fails the test if the
// races of a zone have exceeded their budget.
func (o *fakeOrigin) sentWithoutRaces(t *testing.T, size int, began time.Time, nodes ...*node) int {
	t.Helper()
	sent, byZone := int(o.sent.Load()), map[string]int64{}
	for _, n := range nodes {
		byZone[n.cfg.Zone] += n.Status().OriginBytes[reasonNames[swarm.TimesOrigin]]
	}
	for zone, raced := range byZone {
		if budget := swarm.RaceBudget(int64(size), time.Since(began)); raced > budget {
			t.Errorf("races in zone %q have read %d bytes, and their budget is %d", zone, raced, budget)
		}
		sent -= min(int(raced), max(sent-size, 0))
	}
	return sent
}
