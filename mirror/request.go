package mirror

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names"
)

// maxBody is how many bytes of a pull's request body are read and ignored, so that the connection
// can serve the next request.
const maxBody = 64 << 10

type caller = names.Caller

// request is a client's request, parsed: what it asks for, of which registry, with which
// credentials.
type request struct {
	route
	caller
	query url.Values
	// runtime is set for requests by tag and for referrers, if the client has mirrors after meshd.
	runtime names.Runtime
	// client is the runtime that has sent the request, or NoRuntime for any other client.
	client names.Runtime
	// whole is the other repository that the name may mean, see ambiguous.go; empty if there is none.
	whole oci.Ref
	// source says how Auth has come.
	source authSource
	// nodeLogin is the client's login for the node's address, as it has given it (logins.go). Auth
	// has it without a suffix that names this registry. It is "" for other credentials.
	nodeLogin string
	// withheld means that Auth was emptied, because the client's login may be for another
	// registry.
	withheld bool
	// loginNext means that a request with the client's login may follow if this anonymous one
	// fails.
	loginNext bool
	nextLogin string // that login, if the client has sent it
	// push means that the request goes to the registry as it is.
	push bool
}

// admit parses a request and checks everything that can be checked without asking a registry.
func (m *Mirror) admit(w http.ResponseWriter, r *http.Request) (request, error) {
	rq, err := m.check(w, r)
	if err == nil && rq.push {
		return rq, nil // the body belongs to the push
	}
	if rq.endpoint == endpointToken && r.Method == http.MethodPost && usesContainerdResolver(r) {
		m.notePullSecret(w, r)
	}
	if err := m.discardBody(w, r); err != nil {
		return request{}, err
	}
	return rq, err
}

func (m *Mirror) check(w http.ResponseWriter, r *http.Request) (request, error) {
	if r.URL.IsAbs() {
		return request{}, errRoute
	}
	rq, err := m.parse(r)
	if err != nil {
		return rq, err
	}
	allowed := methods(rq.route)
	if !slices.Contains(allowed, r.Method) {
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		return rq, errMethod
	}
	rq.push = rq.endpoint == endpointUpload || r.Method != http.MethodGet && r.Method != http.MethodHead
	if m.refusesNew(rq, r.UserAgent()) {
		return rq, ErrDraining
	}
	return rq, nil
}

// methods returns the methods that a route supports.
func methods(rt route) []string {
	switch {
	case rt.endpoint == endpointUpload && rt.upload == "":
		return []string{http.MethodPost}
	case rt.endpoint == endpointUpload:
		return []string{http.MethodGet, http.MethodHead, http.MethodPatch, http.MethodPut, http.MethodDelete}
	case rt.endpoint == endpointManifest:
		return []string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodDelete}
	case rt.endpoint == endpointBlob:
		return []string{http.MethodGet, http.MethodHead, http.MethodDelete}
	}
	return []string{http.MethodGet, http.MethodHead}
}

// parse finds out what a request asks for (parsePath), of which registry (resolve), with which
// credentials (openToken).
func (m *Mirror) parse(r *http.Request) (request, error) {
	rt, err := parsePath(r.URL.EscapedPath())
	rq := request{route: rt}
	if err != nil {
		return rq, err
	}
	if rq.query, err = parseQuery(r.URL.RawQuery); err != nil {
		return rq, err
	}
	if ns := cmp.Or(rt.registry, headerRegistry(r.Header)); ns != "" && !rq.query.Has("ns") {
		rq.query.Set("ns", ns)
	}
	rq.Auth = authorization(r.Header)
	switch rt.endpoint {
	case endpointToken:
		return rq, nil
	case endpointBase:
		return m.openToken(rq)
	}
	if rq.Ref, err = resolve(rt.name, rq.query.Get("ns"), m.cfg.DefaultRegistry, m.origin.Listed); err != nil {
		return rq, err
	}
	if whole, ok := wholeName(rt.name, rq.Ref); ok && rq.query.Get("ns") != "" {
		rq.whole = whole
	}
	registry, _ := namedRegistry(rt.name, rq.query.Get("ns"), m.origin.Listed)
	hasMirrors := func(runtime hostmirrors.Runtime) bool { return len(m.origin.TagMirrors(rq.Ref.Registry, runtime)) > 0 }
	rq.client = hostmirrors.RuntimeOf(r, registry != "", hasMirrors)
	if (rt.tag != "" || rt.endpoint == endpointReferrers) && hasMirrors(rq.client) {
		rq.runtime = rq.client
	}
	if rq, err = m.openToken(rq); err != nil || rq.Auth == "" {
		return rq, err
	}
	switch {
	case hasProxyLogin(r):
		rq.source = fromProxy
	case hasLoginHeader(r), m.repeatsRefusedHeader(r, rq):
		rq.source = fromHeader
	case buildsByPath(r, rq) && isBasic(rq.Auth):
		rq.source = forMirror
	}
	if registry == "" && !m.logins.IsForDefault(rq.Auth, rq.Ref.Registry, r.UserAgent()) {
		rq.Auth, rq.withheld = "", true
		return rq, nil
	}
	sentPasswordByPath := rq.source == forRegistry && isBasic(rq.Auth) && !rq.query.Has("ns")
	if rq.source == forMirror || sentPasswordByPath {
		rq.nodeLogin = rq.Auth
		rq.Auth = clientsetup.LoginFor(rq.Auth, rq.Ref.Registry)
	}
	return rq, nil
}

// authorization returns the client's credentials. Podman answers a challenge with empty Basic
// credentials if it has none: they count as anonymous.
func authorization(h http.Header) string {
	auth := h.Get("Authorization")
	scheme, value, _ := strings.Cut(auth, " ")
	if strings.EqualFold(scheme, "Basic") && strings.TrimSpace(value) == base64.StdEncoding.EncodeToString([]byte(":")) {
		return ""
	}
	return auth
}

// openToken replaces a token of this mirror by the login in it. Any other Authorization is between
// the client and its registry and stays as it is.
func (m *Mirror) openToken(rq request) (request, error) {
	token, ok := ownToken(rq.Auth)
	if !ok {
		return rq, nil
	}
	rq.Auth = ""
	rq.source = forMirror
	token = strings.TrimSuffix(token, pushMark)
	if token == loginFree {
		return rq, nil
	}
	p, err := m.sealer.open(token, time.Now())
	if err != nil {
		return rq, err
	}
	if p.auth != "" && rq.endpoint != endpointBase && p.registry != rq.Ref.Registry {
		return rq, fmt.Errorf("%w: it is for another registry", errToken)
	}
	rq.Auth = p.auth
	if strings.HasPrefix(token, clientsetup.SealedLogin) {
		rq.source = fromHeader
	}
	return rq, nil
}

// discardBody reads a request body that nobody needs, so that the connection can serve the next
// request. A body that is too long or too slow closes the connection.
func (m *Mirror) discardBody(w http.ResponseWriter, r *http.Request) error {
	if r.Body == nil || r.Body == http.NoBody || r.ContentLength == 0 {
		return nil
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(m.cfg.BodyTimeout))
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Connection", "close")
		return nil // the request was refused; the server drops the rest before the deadline
	}
	n, err := io.Copy(io.Discard, io.LimitReader(r.Body, maxBody+1))
	if err != nil || n > maxBody {
		w.Header().Set("Connection", "close")
		return errBody
	}
	_ = control.SetReadDeadline(time.Time{})
	return nil
}

// subject returns the tag or digest that a route names, for logs and errors.
func (rt route) subject() string {
	if rt.digest != "" {
		return rt.digest.String()
	}
	return rt.tag
}

// asked returns the name that a request is about.
func (rq request) asked() names.Name {
	switch {
	case rq.endpoint == endpointBlob:
		return names.BlobName(rq.Ref, rq.digest)
	case rq.endpoint == endpointReferrers:
		return names.Name{Ref: rq.Ref, Kind: names.Referrers, Digest: rq.digest, Filter: originQuery(rq.query), Runtime: rq.runtime}
	case rq.tag != "":
		return names.TagName(rq.Ref, rq.tag).For(rq.runtime)
	}
	return names.ManifestName(rq.Ref, rq.digest)
}

// forNames returns a request for a manifest or for referrers as the resolver takes it.
func (rq request) forNames(r *http.Request) names.Query {
	head := r.Method == http.MethodHead
	return names.Query{
		Name: rq.asked(), Auth: rq.Auth, Accept: acceptOf(r.Header), Head: head, Final404: head, ForPush: isPushCheck(r, rq),
		LoginNext: rq.loginNext, Login: rq.nextLogin, FailsAtChallenge: rq.loginNext && IsBuilder(r),
	}
}
