package file

import (
	"net/http"
	"slices"
	"strings"
)

// Audience says for whom a server means a file. It is taken from the response and from the
// redirects that have led to it, because a redirect may choose a file for each caller.
type Audience struct {
	// Personal means that no other caller may get this response from a cache.
	Personal bool
	// Vary has the canonical names of the request headers by which the server chooses the content.
	Vary []string
}

// variesByHost has the values of Vary that no other host can match. Proxies on the way to the
// server set these headers to the caller's address.
var variesByHost = []string{"*", "Cf-Connecting-Ip", "Forwarded", "True-Client-Ip", "X-Forwarded-For", "X-Real-Ip"}

// audienceOf returns the audience of a response that Client.follow has returned.
func audienceOf(resp *http.Response) Audience {
	var a Audience
	for ; resp != nil; resp = resp.Request.Response {
		a.add(resp.Header)
	}
	return a
}

// add narrows the audience by the header of one response.
func (a *Audience) add(h http.Header) {
	for _, directive := range listOf(h, "Cache-Control") {
		// With an argument, private is only about the headers that it names. Most caches ignore that.
		name, _, _ := strings.Cut(directive, "=")
		name = strings.TrimSpace(name)
		if strings.EqualFold(name, "private") || strings.EqualFold(name, "no-store") {
			a.Personal = true
		}
	}
	for _, name := range listOf(h, "Vary") {
		name = http.CanonicalHeaderKey(name)
		a.Vary = append(a.Vary, name)
		if slices.Contains(variesByHost, name) {
			a.Personal = true
		}
	}
}

// listOf returns the elements of a header whose lines are lists with commas.
func listOf(h http.Header, name string) []string {
	var elements []string
	for _, line := range h.Values(name) {
		for element := range strings.SplitSeq(line, ",") {
			elements = append(elements, strings.TrimSpace(element))
		}
	}
	return elements
}

// Varied returns the request with those of the offered headers by which the server chooses the
// content. They become a part of its Identity. ok is false if there are none.
func (r Request) Varied(a Audience, offered http.Header) (_ Request, ok bool, err error) {
	chosen := http.Header{}
	for _, name := range a.Vary {
		if values := offered[name]; len(values) > 0 {
			chosen[name] = values
		}
	}
	if len(chosen) == 0 {
		return r, false, nil
	}
	r.Header = r.Header.Clone()
	err = r.addHeaders(chosen)
	return r, true, err
}
