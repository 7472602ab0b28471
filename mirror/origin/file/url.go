package file

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

const (
	// MaxURL is the maximum length of a URL in bytes.
	MaxURL = 8 << 10

	maxHeader = 16 << 10 // bytes of all headers of a request
)

// Request names a file at its origin.
type Request struct {
	URL *url.URL // as normalized by Parse
	// Header is sent to the URL's own host only. In the mesh, a file that is requested with
	// headers is shared only among clients that send the same ones.
	Header http.Header
	// Filter names query parameters that do not change which file the URL means, like
	// signatures. They are sent to the origin all the same.
	Filter []string
	// Hosts are the allowed hosts, also for redirects. nil allows all.
	Hosts Hosts
}

// Parse normalizes an http or https URL and checks the caller's headers. It fails with ErrURL or
// ErrHeader. A user and password in the URL become an Authorization header, unless header has one.
func Parse(raw string, header http.Header, filter []string) (Request, error) {
	if len(raw) > MaxURL {
		return Request{}, fmt.Errorf("%w: more than %d bytes", ErrURL, MaxURL)
	}
	u, err := url.Parse(raw)
	if err != nil {
		return Request{}, fmt.Errorf("%w: syntax error", ErrURL) // err would quote the URL, secrets included
	}
	u.Scheme, u.Host, u.Fragment, u.RawFragment = strings.ToLower(u.Scheme), strings.ToLower(u.Host), "", ""
	if u.Scheme != "http" && u.Scheme != "https" || !validHost(u.Hostname()) || u.Opaque != "" {
		return Request{}, fmt.Errorf("%w: want http://HOST/PATH or https://HOST/PATH", ErrURL)
	}
	if u.Port() == defaultPort(u.Scheme) || strings.HasSuffix(u.Host, ":") {
		u.Host = strings.TrimSuffix(strings.TrimSuffix(u.Host, u.Port()), ":")
	}
	if u.Path == "" {
		u.Path = "/"
	}
	r := Request{URL: u, Header: http.Header{}, Filter: filter}
	if err := r.addHeaders(header); err != nil {
		return Request{}, err
	}
	if user := u.User; user != nil {
		u.User = nil
		password, _ := user.Password()
		if r.Header.Get("Authorization") == "" {
			r.Header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
		}
	}
	return r, nil
}

// validHost accepts IP addresses and host names. International names have to be in their ASCII
// form.
func validHost(s string) bool {
	if addr, err := netip.ParseAddr(s); err == nil {
		return addr.Zone() == ""
	}
	return s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789-_.") == ""
}

// addHeaders checks the caller's headers and adds them to the request.
func (r *Request) addHeaders(header http.Header) error {
	total := 0
	for name, values := range header {
		name = http.CanonicalHeaderKey(name)
		if slices.Contains(reservedHeaders, name) || !httpguts.ValidHeaderFieldName(name) {
			return fmt.Errorf("%w: %q cannot be set by a client", ErrHeader, name)
		}
		for _, v := range values {
			if total += len(name) + len(v); total > maxHeader || !httpguts.ValidHeaderFieldValue(v) {
				return fmt.Errorf("%w: %s is too long or has invalid bytes", ErrHeader, name)
			}
		}
		r.Header[name] = append(r.Header[name], values...)
	}
	return nil
}

// reservedHeaders are headers that a caller may not set, because the Client or the transport sets
// them.
var reservedHeaders = []string{
	"Accept-Encoding", "Connection", "Content-Length", "Expect", "Host", "If-Match", "If-Modified-Since", "If-None-Match", "If-Range",
	"If-Unmodified-Since", "Range", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
}

func defaultPort(scheme string) string {
	if scheme == "http" {
		return "80"
	}
	return "443"
}

// filters reports whether a query parameter does not change which file the URL means.
func (r Request) filters(name string) bool {
	return slices.ContainsFunc(r.Filter, func(f string) bool { return strings.TrimSpace(f) == name })
}

// Private reports whether the request has headers, so that the answer may be for this caller only.
func (r Request) Private() bool { return len(r.Header) > 0 }

// canonicalURL returns the URL without the filtered query parameters. It is equal for all requests
// for the same file.
func (r Request) canonicalURL() string {
	u := *r.URL
	var kept []string
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		name, _, _ := strings.Cut(pair, "=")
		if unescaped, err := url.QueryUnescape(name); err == nil {
			name = unescaped
		}
		if pair != "" && !r.filters(name) {
			kept = append(kept, pair)
		}
	}
	u.RawQuery, u.ForceQuery = strings.Join(kept, "&"), false
	return u.String()
}

// show returns a URL for errors and logs: without secrets, and shortened.
func show(u *url.URL) string {
	const maxLen = 200
	s := u.Scheme + "://" + u.Host + u.EscapedPath()
	if len(s) > maxLen {
		s = s[:maxLen] + "…"
	}
	return s
}

// String returns the URL without its query, for logs.
func (r Request) String() string { return show(r.URL) }
