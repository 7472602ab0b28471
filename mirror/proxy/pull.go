package proxy

import (
	"maps"
	"net/http"
	"net/url"

	"github.com/meshd-project/meshd/mirror"
)

// serveRegistry answers a request to a registry: pulls by the mirror, everything else by the
// registry itself.
func (p *Proxy) serveRegistry(w http.ResponseWriter, r *http.Request, d decision) {
	if mirror.CanServe(r) && p.servePull(w, r, d) {
		return
	}
	p.forwardToRegistry(w, r, d)
}

// servePull lets the mirror respond, to the login behind the client's token if that is known. It
// returns false if the mirror's response was a 401, which the client does not get.
func (p *Proxy) servePull(w http.ResponseWriter, r *http.Request, d decision) bool {
	repository, _ := mirror.Pulled(r)
	key := p.tokens.key(d.ref(repository), r.Header.Get("Authorization"))
	login, known := p.tokens.login(key)
	if !known {
		return p.askMirror(w, forMirror(r, d), isChallenge) != 0
	}
	asked := mirror.WithProxyLogin(forMirror(r, d), login)
	if mirror.HasOwnToken(r.Header) {
		return p.askMirror(w, asked, isChallenge) != 0
	}
	if p.askMirror(w, asked, mayLackToken) != 0 {
		return true
	}
	status := p.askMirror(w, forMirror(r, d), isChallenge)
	if status == http.StatusOK {
		p.tokens.forget(key) // only the client's own token works
	}
	return status != 0
}

func isChallenge(status int) bool { return status == http.StatusUnauthorized }

// mayLackToken reports whether a status of the mirror may mean that the node has got no token for
// a login, although the client has got one.
func mayLackToken(status int) bool {
	return isChallenge(status) || status >= http.StatusInternalServerError
}

// forMirror turns a request to a registry into a request to the mirror.
func forMirror(r *http.Request, d decision) *http.Request {
	query := "ns=" + url.QueryEscape(d.registry)
	if r.URL.RawQuery != "" {
		query = r.URL.RawQuery + "&" + query
	}
	asked := r.Clone(r.Context())
	asked.URL = &url.URL{Path: r.URL.Path, RawPath: r.URL.RawPath, RawQuery: query}
	return asked
}

// askMirror returns the status that the client has got from the mirror, or 0 if drop was true.
func (p *Proxy) askMirror(w http.ResponseWriter, r *http.Request, drop func(status int) bool) int {
	response := &filter{ResponseWriter: w, header: http.Header{}, drop: drop}
	p.mirror.ServeHTTP(response, r)
	response.WriteHeader(http.StatusOK) // if the mirror has written nothing
	if drop(response.status) {
		return 0
	}
	return response.status
}

// filter is a response writer that drops some responses with their headers and bodies.
type filter struct {
	http.ResponseWriter
	header http.Header
	drop   func(status int) bool
	status int // 0 until it is written
}

// Header implements http.ResponseWriter.
func (f *filter) Header() http.Header { return f.header }

// Unwrap is for http.ResponseController.
func (f *filter) Unwrap() http.ResponseWriter { return f.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (f *filter) WriteHeader(status int) {
	if f.status != 0 {
		return
	}
	f.status = status
	if !f.drop(status) {
		maps.Copy(f.ResponseWriter.Header(), f.header)
		f.ResponseWriter.WriteHeader(status)
	}
}

// Write implements io.Writer.
func (f *filter) Write(b []byte) (int, error) {
	f.WriteHeader(http.StatusOK)
	if f.drop(f.status) {
		return len(b), nil
	}
	return f.ResponseWriter.Write(b)
}
