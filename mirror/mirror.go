package mirror

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/salted"
	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/mirror/access"
	"github.com/meshd-project/meshd/mirror/outcome"
	"github.com/meshd-project/meshd/seed/origin"
)

var log = logging.Logger("meshd/mirror")

// Mirror is the handler that serves pulls and forwards pushes. See the package comment for its
// rules.
type Mirror struct {
	cfg       Config
	blobs     Blobs
	origin    Registries
	hasher    salted.Hasher
	access    *access.Rules
	logins    *access.Logins
	manifests *manifests
	lists     *origin.Calls[salted.Hash, listing]
	meanings  meanings
	sealer    sealer
	stats     *counters
	requests  *share.Slots // by registry and repository
	drain     drain
	bypasses  *bypassWatch
	restored  restoredManifests
	ranged    *lru.Cache[blobIn, struct{}] // see RangeGrants

	prefetcher *prefetcher
}

// New returns a mirror that uses the given mesh, manifests on disk and registries. New starts
// no goroutine.
func New(cfg Config, blobs Blobs, docs Documents, from Registries) *Mirror {
	cfg = cfg.withDefaults()
	h, stats := salted.New(), new(counters)
	m := &Mirror{
		cfg: cfg, blobs: blobs, origin: from, hasher: h, stats: stats, sealer: newSealer(cfg.TokenKey), meanings: newMeanings(),
		lists: origin.NewCalls[salted.Hash, listing](), requests: share.New(3*cfg.MaxRequests, 3*cfg.MaxRequests/2, cfg.MaxRequests),
		ranged: lrucache.New[blobIn, struct{}](cfg.MaxTags), bypasses: newBypassWatch(),
		manifests: &manifests{
			hasher: h, maxSize: cfg.ManifestMax, docs: docs, origin: from, stats: stats, logOutage: log.Infow,
			tags: newTagTable(h, cfg.MaxTags), tagTTL: cfg.TagTTL, tagShare: cfg.TagShare,
			seen:    lrucache.New[sighting, Tag](cfg.MaxTags),
			private: lrucache.New[salted.Hash, document](maxPrivates),
			asks:    origin.NewCalls[salted.Hash, document](),
		},
	}
	rules := cfg.Access()
	rules.Renew = m.manifests.renew
	m.access = access.New(rules, from)
	m.manifests.access, m.prefetcher = m.access, newPrefetcher(m.access)
	m.logins = access.NewLogins(func(registry string) bool {
		return registry == canonicalHost(cfg.DefaultRegistry) || from.Listed(registry)
	})
	return m
}

// UsePeers makes the mirror get manifests from other nodes. Call it before the mirror serves clients.
func (m *Mirror) UsePeers(p Peers) { m.manifests.peers = p }

// Close cancels the prefetches and the questions to registries, and waits until their goroutines
// have ended. Call it after the server has stopped.
func (m *Mirror) Close() error {
	m.Drain()
	m.prefetcher.close()
	m.access.Close()
	m.manifests.asks.Close()
	m.lists.Close()
	return nil
}

// ServeHTTP implements [http.Handler].
func (m *Mirror) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer m.stats.add(&m.stats.Active, -1)
	m.stats.add(&m.stats.Active, 1)
	m.stats.add(&m.stats.Requests, 1)
	w.Header().Set("Docker-Distribution-Api-Version", "registry/2.0")
	// Enough for every answer but a blob, which extends the deadline as it makes progress.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(m.cfg.FirstByteTimeout + m.cfg.ManifestTimeout + m.cfg.WriteTimeout))

	rq, err := m.admit(w, r)
	if err == nil {
		err = m.serve(w, r, rq)
	}
	if err != nil {
		m.fail(w, r, rq, err)
	}
}

// serve answers a valid request, unless its repository or its registry has too many at once.
func (m *Mirror) serve(w http.ResponseWriter, r *http.Request, rq request) error {
	release, ok := m.requests.Try(rq.Ref.Registry, rq.Ref.Repository)
	if !ok {
		m.stats.add(&m.stats.Shed, 1)
		if rq.push {
			_ = m.discardBody(w, r) // the client gets ErrBusy in any case
		}
		return ErrBusy
	}
	defer release()
	defer m.drain.served(rq)
	if strings.Contains(r.RequestURI, "ns=") { // containerd asks a mirror; the proxy adds ns to r.URL only
		r = r.WithContext(access.WithOwnWay(r.Context()))
	}
	switch {
	case rq.push:
		return m.servePush(w, r, rq)
	case rq.whole.Repository != "":
		return m.serveAmbiguous(w, r, rq)
	}
	return m.serveRepository(w, r, rq)
}

// serveEndpoint answers a pull, and notes which image it is for.
func (m *Mirror) serveEndpoint(w http.ResponseWriter, r *http.Request, rq request) (err error) {
	o := outcome.Of(r.Context())
	switch rq.endpoint {
	case endpointManifest:
		version := "@" + rq.subject()
		if rq.tag != "" {
			version = ":" + rq.tag
		}
		o.Name(rq.Ref.String(), version, rq.subject())
		err = m.serveManifest(w, r, rq)
	case endpointBlob:
		o.Content = true
		o.Name(rq.Ref.String(), "", rq.subject())
		err = m.serveBlob(w, r, rq)
	case endpointTags, endpointReferrers:
		return m.serveList(w, r, rq)
	case endpointToken:
		return m.serveToken(w, r, rq)
	default:
		return m.serveBase(w, r, rq)
	}
	o.Public = err == nil && rq.Auth == "" && !m.onlyVouched(rq)
	return err
}

// fail answers with an error. If the client has left, it ends the connection.
func (m *Mirror) fail(w http.ResponseWriter, r *http.Request, rq request, err error) {
	o := outcome.Of(r.Context())
	if r.Context().Err() != nil && !errors.Is(err, errBody) {
		o.Left = true
		panic(http.ErrAbortHandler)
	}
	if rq.endpoint == endpointBlob { // it may have taken longer than the deadline that ServeHTTP has set
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(m.cfg.WriteTimeout))
	}
	if errors.Is(err, access.ErrTryLogin) {
		log.Debugw("asking the client for its login", "ref", rq.Ref.String(), "err", err)
		err = access.ErrTryLogin
	}
	p := problemOf(err, rq)
	o.Status, o.Problem, o.RegistryDown = p.status, p.text(rq), p.registryDown
	if p.status == http.StatusUnauthorized {
		p.header["Www-Authenticate"] = []string{challenge(r, rq, err)}
	}
	if errors.Is(err, errNoToken) || errors.Is(err, access.ErrTryLogin) { // the pull goes on, so it is no failure
		p.write(w, r.Method)
		return
	}
	m.stats.add(&m.stats.Failures, 1)
	if p.status >= 500 {
		log.Warnw("request failed", "ref", rq.Ref.String(), "blob", rq.subject(), "origin", rq.Ref.Registry, "err", err)
	} else {
		log.Debugw("request refused", "ref", rq.Ref.String(), "blob", rq.subject(), "err", err)
	}
	p.write(w, r.Method)
}

// writeAll answers with a body of size bytes that is in memory. A HEAD gets only the headers. If the
// client does not take the body, the connection is cut.
func (m *Mirror) writeAll(w http.ResponseWriter, r *http.Request, size int64, data []byte) error {
	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	w.WriteHeader(http.StatusOK)
	if r.Method != http.MethodGet {
		return nil
	}
	if _, err := w.Write(data); err != nil {
		log.Debugw("client left", "err", fmt.Errorf("write answer to %s: %w", r.Method, err))
		panic(http.ErrAbortHandler)
	}
	return nil
}
