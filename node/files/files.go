package files

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/verified"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/send"
	"github.com/meshd-project/meshd/seed/file"
	"github.com/meshd-project/meshd/seed/route"
)

var log = logging.Logger("meshd/files")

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
	// Limits are the node's rate limits. They apply to files that are not shared.
	Limits *pace.Limits
	// Hub is the hub for models and datasets, nil if there is none.
	Hub *Hub
}

// Exchange transfers the files. exchange.Exchange implements it.
type Exchange interface {
	Open(context.Context, exchange.Want) (*exchange.Handle, error)
	OpenEither(context.Context, exchange.Want, digest.Digest) (*exchange.Handle, error)
	Fetch(ctx context.Context, w exchange.Want, progress func(int64)) error
	HasRoom([]exchange.Want) bool
	Offered(context.Context, exchange.Want) bool
	Pull(name digest.Digest) (exchange.Pull, bool)
}

// Mesh is what Files needs of a complete node.
type Mesh struct {
	Host     host.Host
	Exchange Exchange
	// Members returns the connected members.
	Members func() []peer.ID
	// KnownToAll returns the nodes that all members of a large mesh know, which may include this one. It
	// returns none in a small mesh, and may be nil.
	KnownToAll func() []peer.ID
	// Address returns a member's address to show to users, "" if unknown.
	Address func(peer.ID) string
	// Has reports whether a file is complete on disk. nil: none is.
	Has func(name digest.Digest) bool
	// Settled returns when the node has found the mesh, or has given up waiting for it. nil: do not
	// wait.
	Settled func(ctx context.Context) error
	// Used is told of each file of the hub that a client has read and that is whole here. It may be nil.
	Used func(exchange.Used)
}

// Files distributes plain files through the mesh. It implements gateway.Files.
type Files struct {
	cfg           Config
	mesh          Mesh // may be read once joined is set
	joined        atomic.Bool
	client        *file.Client // for all requests but those of the gateway
	gatewayClient *file.Client // for the gateway, on connections of its own
	hubClient     *file.Client // for the hub; nil if there is none

	hubLimited atomic.Int64 // when the hub last limited an anonymous request, in Unix seconds

	stop func() // stops answering peers

	sources   *lru.Cache[digest.Digest, source]     // where the files of these names are read
	seals     *lru.Cache[digest.Digest, sealedRoot] // first root seen for each file
	conflicts *lru.Cache[digest.Digest, time.Time]  // files with two contents: refused until then
	inParts   *lru.Cache[digest.Digest, time.Time]  // when a client began to get a file in many parts
	shareFrom *lru.Cache[digest.Digest, time.Time]  // from when on the mesh may read ranges of a signed URL

	mu   sync.Mutex
	refs map[digest.Digest]int // how many open contents need the source of each file
}

// Limits of what is remembered. A source is a URL and some headers.
const (
	maxSources  = 2048
	maxSeals    = 8192
	sealTTL     = time.Hour
	conflictTTL = time.Minute
	maxStreams  = 1024 // streams of peers served at the same time; a whole mesh may ask one witness
)

// New returns Files that give each client the file from its server, until Join.
func New(cfg Config) *Files {
	f := &Files{
		cfg: cfg, refs: make(map[digest.Digest]int), sources: lrucache.New[digest.Digest, source](maxSources),
		seals: lrucache.New[digest.Digest, sealedRoot](maxSeals), conflicts: lrucache.New[digest.Digest, time.Time](maxSources),
		inParts: lrucache.New[digest.Digest, time.Time](maxSources), shareFrom: lrucache.New[digest.Digest, time.Time](maxSources),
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
	if m.Settled == nil {
		m.Settled = func(context.Context) error { return nil }
	}
	f.mesh = m
	f.stop = ask.Serve(m.Host, Protocol, maxStreams, askTimeout, f.serve)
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
	// A URL without an expiry may be valid for one request only. A range from the first byte may
	// cover the whole file, so such a URL must not be used up by a probe.
	_, expires := r.Expires()
	reusable := expires || len(r.Filter) > 0
	switch {
	case !r.Signed(), a.Extent == gateway.HeaderOnly:
		v.info, err = client.Probe(ctx, r)
	case a.Extent == gateway.Part, a.Extent == gateway.FirstPart && reusable:
		v.info, err = client.ProbeByte(ctx, r)
	default:
		v.info, v.source.early, err = openEarly(ctx, client, r)
	}
	if err != nil {
		return nil, clientError(err)
	}
	v.source.version = v.info.Version
	if err := v.setName(a.Digest); err != nil {
		return nil, err
	}
	if err := f.checkConflict(v.name); err != nil {
		return nil, err
	}
	return v, nil
}

// checkConflict returns an error for a file that turned out to have two contents a moment ago.
func (f *Files) checkConflict(name digest.Digest) error {
	if until, ok := f.conflicts.Get(name); ok && time.Now().Before(until) {
		return clientError(exchange.ErrSealed)
	}
	return nil
}

// fileVersion is one version of a file. It implements gateway.File.
type fileVersion struct {
	files  *Files
	source source
	info   file.Info
	digest digest.Digest   // of the content, "" if unknown
	etag   string          // as the hub names the content; "" for a file of another server
	name   digest.Digest   // name in the mesh, "" if it is not shared
	origin swarm.OriginRef // tells peers which node knows the source

	// For files of the hub:
	access     hub.Access
	publicName digest.Digest
}

// setName sets the name and origin under which the mesh shares the version. given is the digest
// that the client requests, or "". A version without a digest and without a strong validator gets
// no name, so it is not shared.
func (v *fileVersion) setName(given string) error {
	r, version, f := v.source.request, v.source.version, v.files
	d := digest.Digest(given)
	if given != "" && (d.Validate() != nil || d.Algorithm() != digest.SHA256) {
		return &gateway.Error{Code: gateway.BadRequest, Status: http.StatusBadRequest, Err: fmt.Errorf("%.80q is not sha256:HEX", given)}
	}
	v.digest = d
	if !f.Joined() {
		return nil
	}
	v.origin = f.originRef()
	if given != "" {
		v.name = d
		if !r.Private() {
			return nil
		}
		var err error
		v.origin.Registry = fmt.Sprintf("%x.%s", sha256.Sum256(r.Identity(file.Version{}, f.privateKey())), Registry)
		v.name, err = store.Scoped(v.origin.Registry, d)
		return err
	}
	if version.Strong() && version.Size != 0 {
		v.name = store.File(r.Identity(version, f.privateKey()))
	}
	return nil
}

// privateKey returns the key for hashes of private headers.
func (f *Files) privateKey() []byte {
	sum := sha256.Sum256(append([]byte("meshd private file\x00"), f.cfg.MeshKey()...))
	return sum[:]
}

// Info implements gateway.File.
func (v *fileVersion) Info() gateway.Info {
	return gateway.Info{Tag: v.tag(), Size: v.info.Size, Header: v.info.Header}
}

// tag returns the version's ETag, which is the same on every node. It is not the name in the mesh,
// because that would give access to the file. A version without a strong validator has no ETag,
// even if its digest is known, because the digest is verified only at the end.
func (v *fileVersion) tag() string {
	if v.etag != "" {
		return v.etag
	}
	if !v.source.version.Strong() {
		return ""
	}
	return v.source.request.Tag(v.source.version, v.files.privateKey())
}

// Open implements gateway.File.
func (v *fileVersion) Open(ctx context.Context, off, n int64) (send.Content, error) {
	f := v.files
	if v.name == "" || v.info.Size == 0 || v.info.Size > swarm.MaxBlobSize {
		return v.openPassthrough(ctx)
	}
	if err := f.mesh.Settled(ctx); err != nil {
		return nil, err
	}
	switch part := n >= 0 && (off > 0 || n < v.info.Size); {
	case !v.source.request.Signed():
	case f.mesh.Has != nil && f.mesh.Has(v.name):
		v.source.early.close()
	case part:
		return v.openSignedRange(ctx, off, n)
	}
	c, err := v.openShared(ctx, v.want(off, n))
	switch {
	case errors.Is(err, store.ErrNoSpace):
		log.Warnw("store is full, file is streamed from its origin and not stored", "origin", v.source.request.URL.Host, "err", err)
		return v.openPassthrough(ctx)
	case err != nil:
		return nil, f.transferError(v.name, err)
	}
	return c, nil
}

// openShared opens the file in the mesh, and keeps its source until the content is closed.
func (v *fileVersion) openShared(ctx context.Context, w exchange.Want) (*sharedContent, error) {
	v.files.retain(v.name, v.source)
	h, err := v.openInMesh(ctx, w)
	if err != nil {
		v.files.release(v.name)
		return nil, err
	}
	h.MayGiveWay(func(ctx context.Context) error {
		return (&passthrough{version: v, size: h.Size()}).WriteRange(ctx, io.Discard, h.Size()-1, 1)
	})
	return &sharedContent{Handle: h, version: v}, nil
}

// Waiting implements gateway.File. For files that are not shared it returns the zero value.
func (v *fileVersion) Waiting() gateway.Waiting {
	var w gateway.Waiting
	if v.name == "" {
		return w
	}
	p, ok := v.files.mesh.Exchange.Pull(v.name)
	if !ok {
		return w
	}
	switch {
	case p.Size >= 0:
		w.Read = p.BytesIn.Zone + p.BytesIn.OtherZone + p.BytesIn.Origin
	case p.Reader != "":
		w.Reader = p.Reader.String()
		if v.files.mesh.Address != nil {
			w.Address = v.files.mesh.Address(p.Reader)
		}
	case p.Spooled > 0:
		w.Read, w.Reader = p.Spooled, gateway.Here
	}
	return w
}

// want returns the request to the exchange for n bytes of the file, starting at off, or for the
// whole file if n is negative.
func (v *fileVersion) want(off, n int64) exchange.Want {
	w := exchange.Want{
		Digest: v.name, File: true, Size: v.info.Size, Class: swarm.Foreground, Origin: v.origin,
		NoSeeds: !v.files.isShared(v.name, v.source),
	}
	if content, private := store.Content(v.name); private {
		w.Digest, w.Authorization = content, inSource
	}
	v.applyAccess(&w)
	if n >= 0 && n < w.Size {
		w.Off, w.End, w.Sparse = off, off+n, n < wholeFrom && !v.files.wantsWhole(v.name, off, n)
	}
	return w
}

// wholeFrom is the size of a range in bytes from which on the rest of the file is fetched too. Clients
// that want just a part of it ask for less.
const wholeFrom = 16 << 20

// wantsWhole reports whether a client that asks for a small range wants the whole file in the end. Those
// that use many connections ask for the first byte, to learn the size, and then for all parts at once.
// Those that read a table or a header of a file begin elsewhere, or want more than a byte.
func (f *Files) wantsWhole(name digest.Digest, off, n int64) bool {
	if off == 0 && n == 1 {
		f.inParts.Add(name, time.Now())
		return true
	}
	at, ok := f.inParts.Get(name)
	return ok && time.Since(at) < inPartsTTL
}

// inPartsTTL is how long a client may take from the first byte of a file to its last part.
const inPartsTTL = time.Hour

// inSource stands for the credentials of a private file, which its source has.
const inSource = "in source"

// sharedContent is an open file in the mesh. It implements send.Content.
type sharedContent struct {
	*exchange.Handle
	version *fileVersion
}

// Header implements gateway.Described. A digest may name the unpacked bytes of a file that its origin
// sends compressed, and the mesh may have these from another URL.
func (s *sharedContent) Header() http.Header {
	info := s.version.info
	if info.Size < 0 || info.Size == s.Size() {
		return nil
	}
	h := info.Header.Clone()
	h.Del("Content-Encoding")
	return h
}

// WriteRange implements send.Content.
func (s *sharedContent) WriteRange(ctx context.Context, w io.Writer, off, n int64) (err error) {
	v := s.version
	if whole := off == 0 && (n < 0 || n == s.Size()); whole && v.source.git != "" {
		checked := &checkedWriter{to: w, hash: verified.Git(v.source.git, v.info.Size)}
		if err = s.writeRange(ctx, checked, off, n); err == nil {
			err = checked.finish()
		}
	} else {
		err = s.writeRange(ctx, w, off, n)
	}
	if err != nil {
		return v.files.transferError(v.name, err)
	}
	return nil
}

// writeRange writes a range from the mesh. If the cache has no room for it, or the mesh has read
// with another client's expired URL, the origin sends the rest.
func (s *sharedContent) writeRange(ctx context.Context, w io.Writer, off, n int64) error {
	err := s.Handle.WriteRange(ctx, w, off, n)
	noRoom := errors.Is(err, exchange.ErrGaveWay) || errors.Is(err, store.ErrNoSpace) && n >= 0 && n < s.Size()
	if !noRoom && !(s.version.source.ranges && lacksValidURL(err)) {
		return err
	}
	end := s.Size()
	if n >= 0 {
		end = off + n
	}
	from, check := s.Rest()
	rest := passthrough{version: s.version, size: s.Size()}
	return rest.WriteRange(ctx, io.MultiWriter(check, &skipWriter{w, s.Offset() - from}), from, end-from)
}

// skipWriter drops the first bytes that it gets, and passes on the others.
type skipWriter struct {
	to   io.Writer
	skip int64
}

func (w *skipWriter) Write(p []byte) (int, error) {
	skipped := int(min(w.skip, int64(len(p))))
	w.skip -= int64(skipped)
	n, err := w.to.Write(p[skipped:])
	return skipped + n, err
}

// Close implements send.Content.
func (s *sharedContent) Close() error {
	defer s.version.files.release(s.version.name)
	s.offer()
	return s.Handle.Close()
}
