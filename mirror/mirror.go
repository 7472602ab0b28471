package mirror

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/outcome"
)

var log = logging.Logger("meshd/mirror")

// Mirror is the handler that serves pulls and forwards pushes. See the package comment for its
// rules.
type Mirror struct {
	cfg        Config
	names      *names.Resolver
	content    *content.Reader
	origin     Registries
	logins     *logins
	pauses     *headerPauses
	choices    repositoryChoices
	sealer     sealer
	stats      *counters
	requests   *share.Slots // by registry and repository
	drain      drain
	bypasses   *bypassWatch
	positions  positions
	lateErrors lateErrors
	failovers  failovers
	withheld   withheld404s

	prefetcher  *prefetcher
	limitChecks *limitChecks
}

// New returns a mirror. Until its reader has joined the mesh, the mirror gets everything from the
// registries. New starts no goroutine.
func New(cfg Config, from Registries) *Mirror {
	cfg = cfg.withDefaults()
	resolver := names.New(cfg.forNames(), from)
	from.WatchRefusals(resolver.Overhear)
	layers := newPositions()
	stopping, stop := context.WithCancel(context.Background())
	return &Mirror{
		cfg: cfg, names: resolver, origin: from, stats: new(counters), sealer: newSealer(cfg.TokenKey), choices: newRepositoryChoices(),
		requests: share.New(3*cfg.MaxRequests, 3*cfg.MaxRequests/2, cfg.MaxRequests), bypasses: newBypassWatch(),
		positions: layers, prefetcher: newPrefetcher(resolver, layers), limitChecks: newLimitChecks(),
		lateErrors: newLateErrors(), failovers: newFailovers(), pauses: newHeaderPauses(), content: content.NewReader(),
		withheld: newWithheld404s(), logins: newLogins(cfg, from), drain: drain{stopping: stopping, stop: stop},
	}
}

// Content returns the reader, which the other parts of the node share with the mirror.
func (m *Mirror) Content() *content.Reader { return m.content }

// Names returns the resolver, which the other parts of the node share with the mirror.
func (m *Mirror) Names() *names.Resolver { return m.names }

// Close cancels the prefetches and the questions to registries, and waits until their goroutines
// have ended. Call it after the server has stopped.
func (m *Mirror) Close() error {
	m.Drain()
	m.prefetcher.close()
	m.names.Close()
	m.logins.owners.save()
	return nil
}

// ServeHTTP implements [http.Handler].
func (m *Mirror) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer m.stats.add(&m.stats.Active, -1)
	m.stats.add(&m.stats.Active, 1)
	isPingOfCheck := r.URL.Path == "/v2/" && m.cfg.Checks.IsRunning()
	if !isPingOfCheck {
		m.stats.add(&m.stats.Requests, 1)
	}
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
	r = withOwnWay(r, rq)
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
		o.Resolves = beginsPull(r, rq)
		o.Name(rq.Ref.String(), version, rq.subject())
		err = m.withheld.take(r, rq)
		if err == nil {
			err = m.serveManifest(w, r, rq)
		}
	case endpointBlob:
		o.Content = true
		o.Name(rq.Ref.String(), "", rq.subject())
		err = m.withheld.take(r, rq)
		if err == nil {
			err = m.serveBlob(w, r, rq)
		}
	case endpointTags, endpointReferrers:
		return m.serveList(w, r, rq)
	case endpointToken:
		return m.serveToken(w, r, rq)
	default:
		return m.serveBase(w, r, rq)
	}
	o.Public = err == nil && rq.Auth == "" && (!m.names.Vouches(rq.Ref) || m.names.IsPublic(rq.asked()))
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
	if isForLocalRegistry(r, err) {
		leaveToLocalRegistry(w, r, rq, err)
		return
	}
	if errors.Is(err, names.ErrTryLogin) {
		log.Debugw("asking the client for its login", "ref", rq.Ref.String(), "err", err)
		err = names.ErrTryLogin
	}
	p := problemOf(err, rq)
	o.Status, o.Problem, o.RegistryDown = p.status, p.text(rq), p.registryDown
	o.OutOfFiles = p.outOfFiles
	o.Bypass = m.bypassReason(r, rq, err)
	o.NoTypo = o.Bypass != "" && m.rulesOutTypo(r, rq, err)
	if p.status == http.StatusForbidden && m.hidesRegistryError(r, rq, err) {
		p.status = http.StatusUnauthorized
	}
	if p.status == http.StatusUnauthorized {
		p.header["Www-Authenticate"] = []string{challenge(r, rq, err)}
	}
	if errors.Is(err, errNoToken) || errors.Is(err, names.ErrTryLogin) { // the pull goes on, so it is no failure
		p.write(w, r.Method)
		return
	}
	m.stats.add(&m.stats.Failures, 1)
	if p.status >= 500 {
		log.Warnw("request failed", "ref", rq.Ref.String(), "blob", rq.subject(), "origin", rq.Ref.Registry, "err", err)
		if m.shouldHangUp(r, rq, err) && leaveErrorToRegistry(w, r, rq, err) {
			return
		}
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
