package mirror

import (
	"errors"
	"net/http"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Some registries, such as Artifactory, send a 404 for what an anonymous token may not read.
// containerd sends its login only after a 401, so it gets a challenge in place of that 404. It then
// returns with a token, and its login if it has one.

const (
	// returnTime is how long a challenged client may take to repeat its request.
	returnTime      = 3 * time.Second
	maxWithheld404s = 1024
)

// loginMayReveal reports whether a request without any Authorization has got a 404 that may not
// hold for the client's login. In a direct pull, that client would have been challenged first.
func loginMayReveal(r *http.Request, rq request, err error) bool {
	isPull := rq.endpoint == endpointManifest || rq.endpoint == endpointBlob && r.Method == http.MethodGet
	switch {
	case !isPull, !errors.Is(err, origin.ErrMayBeHidden), !usesContainerdResolver(r):
		return false
	case errors.Is(err, names.ErrTryLogin): // it is challenged anyway, and may then get a copy
		return false
	case isBuildKit(r): // it may not reach the token endpoint, see limitedbuild.go
		return false
	}
	return !isDockerd(r) || !asksMirror(r) // dockerd does not send the user's login to a mirror
}

// withheld404s keeps the errors that were replaced by a challenge, so that the registry is not asked
// again when the client returns. It is bounded and safe for concurrent use.
type withheld404s struct {
	errors *lru.Cache[clientQuestion, withheld404]
}

type clientQuestion struct {
	name          names.Name
	method, agent string
}

type withheld404 struct {
	err error
	at  time.Time
}

func newWithheld404s() withheld404s {
	return withheld404s{lrucache.New[clientQuestion, withheld404](maxWithheld404s)}
}

func questionOf(r *http.Request, rq request) clientQuestion {
	return clientQuestion{rq.asked(), r.Method, r.UserAgent()}
}

func (w withheld404s) add(r *http.Request, rq request, err error) {
	w.errors.Add(questionOf(r, rq), withheld404{err, time.Now()})
}

// take returns the withheld 404, or nil, for the anonymous attempt of a client that has returned
// with a token. Each error is used once. A new pull drops the error, because the image may have
// been pushed meanwhile.
func (w withheld404s) take(r *http.Request, rq request) error {
	if rq.Auth != "" {
		return nil
	}
	question := questionOf(r, rq)
	last, ok := w.errors.Peek(question)
	if !ok {
		return nil
	}
	w.errors.Remove(question)
	if r.Header.Get("Authorization") == "" || time.Since(last.at) >= returnTime {
		return nil
	}
	return last.err
}
