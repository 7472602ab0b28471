package origin

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
)

// A registry's API is at /v2/ of its host, or somewhere else:
//
//	https://host                           https://host/v2/REPOSITORY/…
//	https://host/artifactory/api/docker/x  https://host/artifactory/api/docker/x/v2/REPOSITORY/…
//	https://host/v2/hub                    https://host/v2/hub/REPOSITORY/…
//
// The third form is for caches that keep another registry below a prefix. Callers of this package
// see every API at /v2/REPOSITORY.

// apiRoot is where registries have their API.
const apiRoot = "/v2"

var errNoURL = errors.New("want a URL http(s)://HOST[:PORT][/PATH]")

// ParseAddress reads a registry's address and returns the URL of its API, without a slash at the
// end. Errors do not repeat the address, which may contain a password.
func ParseAddress(s string) (*url.URL, error) {
	u, err := url.Parse(s)
	switch {
	case err != nil:
		return nil, errors.New("invalid URL")
	case u.Scheme != "https" && u.Scheme != "http" || u.Host == "":
		return nil, errNoURL
	case u.User != nil:
		return nil, errors.New("the URL must not contain credentials")
	case u.RawQuery != "" || u.ForceQuery || u.Fragment != "":
		return nil, fmt.Errorf("%s must have no query or fragment", redact(u))
	}
	if err := CheckHost(u.Host); err != nil {
		return nil, err
	}
	at := strings.TrimRight(u.Path, "/")
	if at != "" && (len(at) > maxPath || !locationPath.MatchString(at) || path.Clean(at) != at) {
		return nil, fmt.Errorf("%s: malformed path", redact(u))
	}
	if !slices.Contains(strings.Split(at, "/"), "v2") {
		at += apiRoot
	}
	return &url.URL{Scheme: u.Scheme, Host: strings.ToLower(u.Host), Path: at}, nil
}

// realPath translates a path that callers use into the registry's own path.
func (ep *endpoint) realPath(seen string) string {
	rest, inAPI := strings.CutPrefix(seen, apiRoot)
	switch {
	case !inAPI || rest != "" && rest[0] != '/':
		return seen
	case rest == "" || rest == "/": // the version check, which names no repository
		before, _, _ := strings.Cut(ep.base.Path+"/", apiRoot+"/")
		return before + seen
	}
	return ep.base.Path + rest
}

// realRepository returns the name that the registry itself uses for a repository.
func (ep *endpoint) realRepository(seen string) string {
	_, prefix, _ := strings.Cut(ep.base.Path+"/", apiRoot+"/")
	return prefix + seen
}

// relocate rewrites a Location header that leads into the registry's API: callers get the path
// that they use themselves.
func (ep *endpoint) relocate(resp *http.Response) {
	if ep.base.Path == apiRoot {
		return
	}
	u, err := url.Parse(resp.Header.Get("Location"))
	if err != nil || u.Host != "" && !sameOrigin(u, ep.base) {
		return
	}
	rest, inAPI := strings.CutPrefix(u.Path, ep.base.Path)
	if !inAPI || rest != "" && rest[0] != '/' {
		return
	}
	u.Path = apiRoot + rest
	if raw, ok := strings.CutPrefix(u.RawPath, ep.base.Path); ok {
		u.RawPath = apiRoot + raw
	}
	resp.Header.Set("Location", u.String())
}
