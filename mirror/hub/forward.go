package hub

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"

	"github.com/meshd-project/meshd/mirror/internal/verified"
)

// forward passes a request on to the hub: searches, uploads and all else that this package does
// not answer itself. The client gets the hub's answer, in which only links to the hub differ.
func (h *Hub) forward(w http.ResponseWriter, r *http.Request, rt route) {
	// Drop the headers of an attempt to answer from the mesh.
	maps.DeleteFunc(w.Header(), func(name string, _ []string) bool { return name != URLHeader })
	proxy := httputil.ReverseProxy{
		Transport: h.client.http.Transport,
		Rewrite: func(p *httputil.ProxyRequest) {
			if u, err := url.Parse(h.client.base.String() + hubPath(r)); err == nil {
				u.RawQuery, p.Out.URL = r.URL.RawQuery, u
			}
			p.Out.Host = ""
		},
		ModifyResponse: func(resp *http.Response) error {
			h.linker(r).rewrite(resp.Header)
			if resp.StatusCode >= 400 && rt.question != other {
				no := readRefusal(resp)
				h.learnRefusal(rt, authorization(r), no, h.names.Now())
				return no
			}
			if r.Method == http.MethodGet {
				h.verify(resp, parsePath(withoutCache(hubPath(r))))
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) { h.fail(w, r, err) },
	}
	proxy.ServeHTTP(w, r)
}

// verify makes a response with a whole file break off if the file does not match its known digest.
func (h *Hub) verify(resp *http.Response, rt route) {
	if rt.question != resolve {
		return
	}
	commit := cmp.Or(resp.Header.Get("X-Repo-Commit"), rt.revision)
	e, known, _ := h.memory.find(rt.repository, commit, rt.path)
	if !known || !e.proven || !hasWholeFile(resp, e.size) {
		return
	}
	sum := verified.Git(e.tag, e.size)
	if e.large() {
		sum = verified.SHA256(e.tag)
	}
	size := e.size
	if resp.ContentLength >= 0 {
		size = resp.ContentLength // the client takes the response for complete after so many bytes
	}
	resp.Body = verified.Body(resp.Body, size, sum)
}

// hasWholeFile reports whether a response claims to have all size bytes of a file, uncompressed.
func hasWholeFile(resp *http.Response, size int64) bool {
	if isCompressed(resp) {
		return false
	}
	return resp.StatusCode == http.StatusOK || resp.Header.Get("Content-Range") == fmt.Sprintf("bytes 0-%d/%d", size-1, size)
}

func isCompressed(resp *http.Response) bool {
	return cmp.Or(resp.Header.Get("Content-Encoding"), "identity") != "identity"
}

// nextPage returns the query for the next page of a list, nil for the last one.
func nextPage(h http.Header) url.Values {
	next := nextLink(h)
	u, err := url.Parse(next)
	if err != nil || next == "" {
		return nil
	}
	return u.Query()
}

// nextLink returns the URL of the next page of a list, "" for the last one.
func nextLink(h http.Header) string {
	for _, link := range strings.Split(strings.Join(h.Values("Link"), ","), "<")[1:] {
		if target, rest, _ := strings.Cut(link, ">"); strings.Contains(rest, `"next"`) {
			return target
		}
	}
	return ""
}

// linker rewrites the links in the hub's answers.
type linker struct {
	hub    *url.URL
	here   string // scheme and host, as the client knows this node
	prefix string // of the client's request
}

func (h *Hub) linker(r *http.Request) linker {
	l := linker{hub: h.client.base, here: "http://" + r.Host, prefix: prefixOf(r)}
	if r.TLS != nil {
		l.here = "https://" + r.Host
	}
	return l
}

// rewrite makes redirects and links to the next page lead here if they lead to the hub. So clients
// stay at this node, and keep their token, which they send to no other host.
func (l linker) rewrite(h http.Header) {
	if location := h.Get("Location"); location != "" {
		if path, ok := l.local(location); ok {
			h.Set("Location", path)
		}
	}
	next := nextLink(h)
	if path, ok := l.local(next); ok && next != "" {
		for i, links := range h["Link"] { // clients expect a whole URL
			h["Link"][i] = strings.Replace(links, "<"+next+">", "<"+l.here+path+">", 1)
		}
	}
}

// local returns the path at this node for a link to the hub.
func (l linker) local(link string) (path string, ok bool) {
	u, err := l.hub.Parse(link)
	if err != nil || u.Host != l.hub.Host || u.Scheme != l.hub.Scheme {
		return "", false
	}
	path = localPath(l.prefix, strings.TrimPrefix(u.EscapedPath(), l.hub.EscapedPath()))
	if u.RawQuery != "" {
		path += "?" + u.RawQuery
	}
	return path, true
}
