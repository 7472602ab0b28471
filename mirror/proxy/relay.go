package proxy

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/names"
)

const (
	pingPath = "/v2/"
	// The proxy waits for the registry for shortTimeout if it can give an equally good response
	// itself. Otherwise it waits for longTimeout. Docker gives up a ping or a token after 15 s.
	shortTimeout = 3 * time.Second
	longTimeout  = 12 * time.Second
	// maxRemembered bounds each of the tables of tokens, challenges and token servers.
	maxRemembered = 4096
)

// relay takes one request of a client to a registry. It watches how the client logs in, and
// responds to those steps itself in an outage.
type relay struct {
	*Proxy
	decision
	base      *url.URL // of the registry, for transport
	client    url.URL  // the registry's address as the client sees it
	transport http.RoundTripper
	// mirrorStatus is that of the response that servePull has dropped; 0 for other requests.
	mirrorStatus int
}

// roundTrip is the type of http.RoundTripper's method.
type roundTrip func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (x relay) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if mirror.HasOwnToken(r.Header) {
		r.Header.Del("Authorization")
	}
	server, forToken := x.tokenServers.Get(tokenPlace{x.registry, r.URL.Path})
	switch {
	case r.URL.Path == ownTokenPath:
		return x.tokenWithoutServer(r)
	case forToken:
		return x.token(r, server)
	case mirror.CanServe(r):
		return x.refusedPull(r)
	case r.URL.Path == pingPath && r.Method == http.MethodGet:
		return x.ping(r)
	}
	resp, err := x.transport.RoundTrip(r)
	if err == nil {
		leaveBasic(r, resp)
	}
	return resp, err
}

// ref returns the mirror's name for a repository of the registry, or for the registry itself.
func (d decision) ref(repository string) oci.Ref {
	ref := oci.Ref{Registry: oci.Canonical(strings.ToLower(d.registry)), Repository: repository}
	if ref.Registry == oci.DockerHub && repository != "" && !strings.Contains(repository, "/") {
		ref.Repository = "library/" + repository
	}
	return ref
}

// noteRefusal records that a login was refused, which ends its access in an outage. That counts
// for one repository, or for all if repository is "".
func (x relay) noteRefusal(repository, login string) {
	x.cfg.Access.NoteRefusal(names.Caller{Ref: x.ref(repository), Auth: login})
}

// try sends a request, and returns nil in an outage: after an error, a 5xx, a 429 or the timeout.
// It returns an error only if the request's context has ended, or this node lacks file descriptors.
func try(send roundTrip, r *http.Request, timeout time.Duration) (*http.Response, error) {
	ctx, cancel := context.WithCancel(r.Context()) // ends with the client's request
	timer := time.AfterFunc(timeout, cancel)
	resp, err := send(r.WithContext(ctx))
	inTime := timer.Stop()
	if openfiles.Exhausted(err) {
		return nil, err
	}
	if err != nil {
		log.Debugw("registry unavailable", "addr", r.URL.Host, "err", err)
		return nil, r.Context().Err()
	}
	if !inTime || isOutage(resp.StatusCode) {
		_ = resp.Body.Close()
		return nil, r.Context().Err()
	}
	return resp, nil
}

func isOutage(status int) bool { return oci.VerdictOf(status).IsOutage() }

// ownResponse returns a response of the proxy in place of the registry's.
func ownResponse(status int, json string) *http.Response {
	return &http.Response{
		StatusCode: status, ContentLength: int64(len(json)), Body: io.NopCloser(strings.NewReader(json)),
		Header: http.Header{"Content-Type": {"application/json"}, "Docker-Distribution-Api-Version": {"registry/2.0"}},
	}
}
