package histories

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
	"github.com/opencontainers/go-digest"
	"pgregory.net/rapid"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/grants"
	"github.com/meshd-project/meshd/mirror/names/grants/grantstest"
	"github.com/meshd-project/meshd/mirror/names/tags"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/seed/copies"
)

// TestHistories runs the real mirror, hub, resolver, registry client, tags protocol and tags file on a
// fake clock and without sockets. Only the transfer of blobs is a stand-in (content_test.go).
func TestHistories(t *testing.T) {
	credentials := secretFile(t, "user:"+operatorPassword)
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			r := newRegistry(rapid.SampledFrom([]int{401, 403, 404, 401}).Draw(t, "refusal"))
			r.harbor = r.refusal == http.StatusUnauthorized && rapid.IntRange(0, 2).Draw(t, "harbor") < 2
			r.spec.vouch = rapid.Bool().Draw(t, "vouch")
			r.spec.sharing = rapid.SampledFrom([]sharing{notShared, fromAnyone, fromSeed, notShared}).Draw(t, "sharing")
			c := newInMemory(t, r, credentials)
			defer c.close()
			h, next := newHistory(t, r, c), steps(rapid.SampledFrom(repositories).Draw(t, "repository"), rapid.Uint64().Draw(t, "salt"))
			t.Repeat(map[string]func(*rapid.T){"step": func(t *rapid.T) { h.play(next.Draw(t, "step")) }})
		})
	})
}

// inMemory implements cluster.
type inMemory struct {
	t           rapid.TB
	registry    *registry
	credentials string // a file
	made        int    // nodes so far
	noDNS       atomic.Bool
	disks       [nodes]*disk
	running     [nodes]atomic.Pointer[process]
}

func newInMemory(t rapid.TB, r *registry, credentials string) *inMemory {
	c := &inMemory{t: t, registry: r, credentials: credentials}
	for node := range nodes {
		c.wipe(node)
	}
	return c
}

// disk is what outlasts a process.
type disk struct {
	id          peer.ID
	tags, peers []byte
	grants      *grantstest.Disk
	blobs       sync.Map // []byte by the name in the mesh
	pins        pins
}

// process is a running node.
type process struct {
	*disk
	cluster   *inMemory
	transport http.RoundTripper // to the registry
	client    *origin.Client
	mirror    *mirror.Mirror
	hub       *hub.Hub
	file      *tags.File
	bootstrap *bootstrap.Bootstrapper
	answer    atomic.Pointer[tags.Handler]
	stop      func()

	attestations *copies.Attestations
}

type roundTripper struct{ http.Handler }

func (h roundTripper) RoundTrip(q *http.Request) (resp *http.Response, err error) {
	defer func() {
		if cause := recover(); cause == http.ErrAbortHandler {
			err = cmp.Or(q.Context().Err(), io.ErrUnexpectedEOF)
		} else if cause != nil {
			panic(cause)
		}
	}()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, q)
	if err := q.Context().Err(); err != nil {
		return nil, err
	}
	resp = w.Result()
	resp.Request = q
	return resp, nil
}

func (c *inMemory) must(err error) {
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *inMemory) wipe(node int) {
	c.made++
	c.disks[node] = &disk{id: peer.ID([]byte{0, 1, byte(c.made)}), grants: new(grantstest.Disk)}
}

func (c *inMemory) damage(node int, change func([]byte) []byte) {
	c.disks[node].grants = grantstest.With(change(c.disks[node].grants.Synced()))
}

func (c *inMemory) start(node int) {
	p := &process{disk: c.disks[node], cluster: c, transport: uplink{c.registry, node}}
	var err error
	p.client, err = origin.New(origin.Config{Transport: p.transport, Registries: []origin.Registry{
		{Host: registryHost, Credentials: c.credentials}, {Host: twinHost, Credentials: c.credentials}, {Host: blackHoleHost},
	}})
	c.must(err)
	cfg := mirror.Config{StaleTTL: stale, StalePrivateTTL: stalePrivate}
	key := sha256.Sum256([]byte(p.id))
	cfg.Grants = grants.Config{Storage: p.grants, Key: key[:], Share: c.registry.spec.sharing != notShared, SlowHash: grantstest.QuickHash}
	if c.registry.spec.vouch {
		cfg.Vouch = vouchForAll
	}
	p.mirror = mirror.New(cfg, mirror.Registries{Client: p.client, Blobs: content.Registry{Client: p.client, Direct: &content.Direct{Limits: new(pace.Limits)}}})
	resolver, token := p.mirror.Names(), func() (string, error) { return authorization(model, operatorPassword), nil }
	p.hub = hub.New(hub.Config{URL: &url.URL{Scheme: "https", Host: oci.ModelHub}, Transport: p.transport, Token: token}, resolver, p)

	var saved names.Saved
	p.file, saved, err = tags.ReadFile(bytes.NewReader(p.tags), key[:], p.mirror.Saved)
	c.must(err)
	p.mirror.Restore(saved)
	p.tags = p.file.Text()
	c.must(p.findSeed())
	forTags := tags.Config{Resolver: resolver, Trusted: p.bootstrap.Named, Believed: p.bootstrap.NamedAmong, Seeds: c.seeds, Directory: noDirectory{}}
	if c.registry.spec.sharing == fromAnyone {
		forTags.Trusted, forTags.Believed = c.trustAll, believeAll
	}
	witnesses := tags.New(forTags, p)
	resolver.Join(names.Mesh{Disk: p, Content: p, Inventory: p, Witnesses: witnesses, Pins: &p.pins})
	p.mirror.Content().Join(p, content.Options{})
	p.attestations = copies.NewAttestations(c.needsAttestations)
	c.running[node].Store(p)

	ctx, cancel := context.WithCancel(context.Background())
	var tasks sync.WaitGroup
	tasks.Go(func() { _ = witnesses.Run(ctx) })
	tasks.Go(func() { _ = resolver.Run(ctx) })
	tasks.Go(func() { _ = p.attestations.Run(ctx, p.fetchAttestation) })
	p.stop = func() {
		cancel()
		tasks.Wait()
		_, _ = p.mirror.Close(), p.client.Close()
	}
	synctest.Wait()
}

func (c *inMemory) stop(node int, kill bool) {
	c.wait(1000 * questionDelay) // for the news that is under way
	p := c.running[node].Swap(nil)
	select {
	case <-p.mirror.Names().Changed():
		p.tags = append(p.tags, p.file.Changes()...)
	default:
	}
	p.peers = p.bootstrap.PeersFile()
	if kill {
		written, _ := p.grants.Read()
		p.grants = grantstest.With(written)
	}
	p.stop()
	if !kill {
		p.tags = p.file.Text()
	}
}

func (c *inMemory) close() {
	for node := range nodes {
		if p := c.running[node].Swap(nil); p != nil {
			p.stop()
		}
	}
}

func (c *inMemory) settle() { c.wait(65 * time.Second) }

func (c *inMemory) wait(d time.Duration) bool {
	time.Sleep(d)
	synctest.Wait()
	return true
}

func (c *inMemory) via(node int) http.RoundTripper {
	return roundTripper{http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		q.URL.Scheme, q.URL.Host = "", ""
		if p := c.running[node].Load(); hub.Match(q) {
			p.hub.ServeHTTP(w, q)
		} else {
			p.mirror.ServeHTTP(w, q)
		}
	})}
}

func (c *inMemory) trustAll(context.Context) (all []peer.ID) {
	for p := range c.processes {
		all = append(all, p.id)
	}
	return all
}

func believeAll(_ context.Context, nodes []peer.AddrInfo) []peer.ID {
	return peer.AddrInfosToIDs(nodes)
}

// The nodes name their seed by a host name.

var seedAddr = multiaddr.StringCast("/ip4/192.0.2.1/tcp/65003")

func (c *inMemory) setDNS(works bool) { c.noDNS.Store(!works) }

func (c *inMemory) LookupTXT(context.Context, string) ([]string, error) { return nil, nil }

func (c *inMemory) LookupIPAddr(context.Context, string) ([]net.IPAddr, error) {
	if c.noDNS.Load() {
		return nil, &net.DNSError{Err: "no name server"}
	}
	return []net.IPAddr{{IP: net.IPv4(192, 0, 2, 1)}}, nil
}

func (c *inMemory) seeds() []peer.AddrInfo {
	if p := c.running[seed].Load(); p != nil {
		return []peer.AddrInfo{{ID: p.id, Addrs: []multiaddr.Multiaddr{seedAddr}}}
	}
	return nil
}

func (p *process) findSeed() error {
	path := filepath.Join(filepath.Dir(p.cluster.credentials), "peers")
	if err := os.WriteFile(path, p.peers, 0o600); err != nil {
		return err
	}
	defer os.Remove(path)
	var err error
	p.bootstrap, err = bootstrap.New(bootstrap.Config{
		Host: unconnected{id: p.id}, Specs: []string{"/dns4/seed.test/tcp/65003"}, PeersFile: path,
		Members: func() []topology.Member {
			var m topology.Member
			m.ID, m.Addrs, m.Connected = p.id, []multiaddr.Multiaddr{seedAddr}, true
			return []topology.Member{m}
		},
		Identify: func(context.Context, string) (peer.ID, error) {
			if there := p.cluster.seeds(); len(there) > 0 {
				return there[0].ID, nil
			}
			return "", errStopped
		},
	})
	if err == nil {
		p.bootstrap.Resolver, err = madns.NewResolver(madns.WithDefaultResolver(p.cluster))
	}
	return err
}

// unconnected is as much of a host as package bootstrap needs to tell who is trusted.
type unconnected struct {
	host.Host
	id peer.ID
}

type noConnections struct{ network.Network }

func (u unconnected) ID() peer.ID                        { return u.id }
func (unconnected) Network() network.Network             { return noConnections{} }
func (noConnections) ConnsToPeer(peer.ID) []network.Conn { return nil }

type noDirectory struct{}

func (noDirectory) Provide(digest.Digest)                                            {}
func (noDirectory) Withdraw(digest.Digest)                                           {}
func (noDirectory) Find(context.Context, digest.Digest, func([]peer.AddrInfo)) error { return nil }

// A process implements tags.Network.

var errStopped = errors.New("the node is not running")

func (p *process) ID() peer.ID { return p.id }

func (p *process) Serve(h tags.Handler) (stop func()) {
	p.answer.Store(&h)
	return func() { p.answer.Store(nil) }
}

// questionDelay passes on the fake clock before each question to another node. So what that node does
// next is later than what has led to the question.
const questionDelay = time.Microsecond

func (p *process) Ask(ctx context.Context, to peer.ID, talk func(io.ReadWriter) error) error {
	for other := range p.cluster.processes {
		if answer := other.answer.Load(); other.id == to && answer != nil {
			time.Sleep(questionDelay)
			here, there := net.Pipe()
			defer here.Close()
			go func() {
				defer there.Close()
				_ = (*answer)(ctx, p.id, duplex{bufio.NewReader(there), there})
			}()
			return talk(here)
		}
	}
	return errStopped
}

// duplex reads ahead, so that the other side can finish its write.
type duplex struct {
	io.Reader
	io.Writer
}

func (c *inMemory) processes(yield func(*process) bool) {
	for node := range nodes {
		if p := c.running[node].Load(); p != nil && !yield(p) {
			return
		}
	}
}
