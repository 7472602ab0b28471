package mirror

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/access"
)

// serveRepository answers a pull from the repository rq.Ref, and chooses the credentials for it.
func (m *Mirror) serveRepository(w http.ResponseWriter, r *http.Request, rq request) error {
	switch {
	case rq.Ref == oci.Ref{}:
	case rq.fromToken && rq.Auth != "":
		return m.serveWithLogin(w, r, rq)
	case r.Header.Get("Authorization") == "" && !strings.HasPrefix(r.UserAgent(), "ollama"): // Ollama has no logins
		return m.serveOrChallenge(w, r, rq)
	}
	return m.serveEndpoint(w, r, rq)
}

// serveOrChallenge answers a request without any Authorization. Its client may have a login that it
// sends only after a 401. A client without one returns with loginFree, and gets the real answer.
func (m *Mirror) serveOrChallenge(w http.ResponseWriter, r *http.Request, rq request) error {
	// Other clients, such as curl, may not answer a challenge. They get one only in place of an error.
	rq.loginNext = strings.Contains(r.UserAgent(), "containerd") || strings.HasPrefix(r.UserAgent(), "buildkit/")
	err := m.serveAnonymously(w, r, rq)
	if m.access.LoginMayHelp(rq.Ref, err) && problemOf(err, rq).status >= http.StatusTooManyRequests {
		return tryLogin(err)
	}
	return err
}

// serveWithLogin answers a request with a login that was given for the mirror's name. The login is
// used only if the registry refuses or limits anonymous access, or has granted the same content to
// this login before.
func (m *Mirror) serveWithLogin(w http.ResponseWriter, r *http.Request, rq request) error {
	if m.loginWorked(rq) {
		return m.serveEndpoint(w, r, rq)
	}
	limited := m.access.Limited(rq.Ref, rq.kind())
	var err error
	if !limited {
		first := rq
		first.loginNext = true
		err = m.serveAnonymously(w, r, first)
		if limited = oci.IsLimit(err); !limited && !oci.IsRefusal(err) {
			return err
		}
	}
	if m.logins.MayUse(rq.caller) {
		if err = m.serveEndpoint(w, r, rq); err == nil {
			m.logins.Accepted(rq.caller)
		}
		if status := oci.Status(err); status != http.StatusUnauthorized && status != http.StatusForbidden {
			return err
		}
	}
	if limited { // a useless login must not be worse than none
		return m.serveAnonymously(w, r, rq)
	}
	return err
}

func (m *Mirror) serveAnonymously(w http.ResponseWriter, r *http.Request, rq request) error {
	rq.Auth = ""
	err := m.serveEndpoint(w, r, rq)
	m.access.AnonymousFailed(rq.Ref, rq.kind(), err)
	return err
}

// loginWorked reports whether the registry has given this login the same content before. For a
// tag, that is the last manifest that it named.
func (m *Mirror) loginWorked(rq request) bool {
	d := rq.digest
	if rq.tag != "" {
		t, _ := m.manifests.tags.get(rq.Ref, rq.tag, rq.runtime)
		subject, _ := subjectOf("manifests/" + rq.tag)
		d = cmp.Or(t.Digest, subject)
	}
	_, ok := m.access.OwnGrant(rq.caller, d)
	return ok
}

// kind returns towards which limit of the registry a request counts.
func (rq request) kind() access.Kind {
	if rq.endpoint == endpointBlob {
		return access.Blobs
	}
	return access.Manifests
}

// tryLogin returns the error that challenges a client because of cause.
func tryLogin(cause error) error { return fmt.Errorf("%w: %w", access.ErrTryLogin, cause) }

// Unchallenged marks a request whose client cannot get tokens of the mirror. It gets a 401 only if
// the registry has sent one.
func Unchallenged(h http.Header) {
	if h.Get("Authorization") == "" {
		h.Set("Authorization", "Bearer "+loginFree)
	}
}
