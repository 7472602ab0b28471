//go:build linux

package worlds

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	linkParameters = "Expires,Signature"
	briefLifetime  = 9 * time.Second
)

// fileURL returns the URL of a layer as a plain file. If that has to be signed, key signs it.
func (s *sources) fileURL(layer *blob, key string) string {
	plain := "http://" + s.files + "/files/" + layer.fileName()
	undated := plain + "?Signature=" + key + rand.Text()
	switch s.world.content[layer.of.name].link {
	case sameLink:
		return plain + "?Signature=" + key
	case undatedLink:
		return undated
	case lastingLink:
		return fmt.Sprint(undated, "&Expires=", time.Now().Add(time.Hour).Unix())
	case briefLink:
		return fmt.Sprint(undated, "&Expires=", time.Now().Add(briefLifetime).Unix())
	}
	return plain
}

// isSigned reports whether a request has a valid link. As with S3, a link is valid only for GET.
func isSigned(r *http.Request) bool {
	query := r.URL.Query()
	expires, err := strconv.ParseInt(query.Get("Expires"), 10, 64)
	if err == nil && time.Now().Unix() > expires {
		return false
	}
	return r.Method == http.MethodGet && strings.HasPrefix(query.Get("Signature"), rightPassword)
}

// serveFiles responds for the server of plain files and signed links.
func (s *sources) serveFiles(w http.ResponseWriter, r *http.Request) {
	repo := s.images.blobAt(r.URL.Path).of.name
	switch {
	case s.world.content[repo].kind == signedLink && !isSigned(r):
		w.WriteHeader(http.StatusForbidden)
	case slices.Contains(s.world.private, repo) && r.Header.Get("Authorization") != "Bearer "+rightPassword:
		w.WriteHeader(http.StatusUnauthorized)
	case s.world.registry == redirects:
		http.Redirect(w, r, "http://"+s.storage+r.URL.Path, http.StatusTemporaryRedirect)
	default:
		s.serveContent(w, r)
	}
}

// backend returns the catalog's server that has what a request asks for.
func (s *sources) backend(r *http.Request) *url.URL {
	at := s.images.hub.Storage
	switch {
	case r.Host == s.hub:
		at = s.images.hub.URL
	case strings.HasPrefix(r.URL.Path, "/v2/"):
		at = s.images.addr
	case strings.HasPrefix(r.URL.Path, "/files/"):
		at = s.images.files.URL
	}
	return &url.URL{Scheme: "http", Host: strings.TrimPrefix(at, "http://")}
}

// redirectToStorage makes a redirect of the hub lead to this world's storage.
func (s *sources) redirectToStorage(resp *http.Response) {
	if file, ok := strings.CutPrefix(resp.Header.Get("Location"), s.images.hub.Storage); ok {
		resp.Header.Set("Location", "http://"+s.storage+file)
	}
}
