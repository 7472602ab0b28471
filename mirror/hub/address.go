package hub

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/meshd-project/meshd/mirror/gateway"
)

// Prefix is the path that clients may have in the hub's address: HF_ENDPOINT is http://HOST:PORT
// or http://HOST:PORT/hf. Every path below Prefix is for the hub.
const Prefix = "/hf"

// URLHeader in a request asks the node which hub it uses. The same header in the response has the
// hub's URL. `meshd get` continues there if the node stops.
const URLHeader = "Meshd-Hub"

// tellURL sets URLHeader in the response if the request asks for it.
func (h *Hub) tellURL(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get(URLHeader) == "" {
		return
	}
	r.Header.Del(URLHeader)
	at := *h.client.base
	at.User = nil
	w.Header().Set(URLHeader, at.String())
}

// Match reports whether a request is for the hub. The same port also serves images and plain
// files, and their credentials must not reach the hub. So a request without Prefix has to have one
// of the hub's paths, or come from one of the hub's clients.
func Match(r *http.Request) bool {
	switch path := r.URL.EscapedPath(); {
	case r.URL.Host != "" || r.Method == http.MethodConnect:
		return false
	case prefixOf(r) != "":
		return true
	case strings.HasPrefix(path, "/v2/"):
		// Older versions of llama.cpp ask the hub for a manifest.
		return strings.HasPrefix(r.UserAgent(), "llama-cpp")
	default:
		return isHubPath(path) || !isTaken(path) && strings.Contains(r.UserAgent(), "hf_hub/")
	}
}

// hubPaths are the paths of the hub's API, of its files, and of its git repositories.
var hubPaths = regexp.MustCompile(`^/+api/|^/+([^/]+/){1,3}((resolve|raw|info/lfs)/|(info/refs|git-upload-pack|git-receive-pack)$)`)

// isHubPath reports whether an escaped path without Prefix leads to the hub, whoever asks.
func isHubPath(escaped string) bool { return !isTaken(escaped) && hubPaths.MatchString(escaped) }

// isTaken reports whether a path of the hub means something else on this node's port.
func isTaken(escaped string) bool {
	return strings.HasPrefix(escaped, "/v2/") || strings.HasPrefix(escaped, gateway.Prefix) || strings.HasPrefix(escaped, Prefix+"/")
}

// prefixOf returns Prefix if a request begins with it, else "".
func prefixOf(r *http.Request) string {
	if strings.HasPrefix(r.URL.EscapedPath(), Prefix+"/") {
		return Prefix
	}
	return ""
}

// hubPath returns the escaped path at the hub that a request is for. The address of this node may
// have been given with a slash at its end.
func hubPath(r *http.Request) string {
	return "/" + strings.TrimLeft(strings.TrimPrefix(r.URL.EscapedPath(), prefixOf(r)), "/")
}

// localPath returns the path at this node for an escaped path at the hub. The result has the
// client's own prefix, unless the path would reach the hub only with Prefix.
func localPath(prefix, escaped string) string {
	if escaped = "/" + strings.TrimLeft(escaped, "/"); !isHubPath(escaped) {
		prefix = Prefix
	}
	return prefix + escaped
}
