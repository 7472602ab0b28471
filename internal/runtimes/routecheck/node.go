package routecheck

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/lrucache"
)

const (
	maxChecks = 1024
	maxForm   = 64 << 10 // bytes of a request for a token

	// A check counts as running for this long after each question about it.
	runningTime = time.Second
	// holdTime is how long a dockerd waits for its response, see hold.
	holdTime = 15 * time.Second

	token = "meshd-check" // for every client; it allows nothing
	// index is valid JSON, so clients ask no other host. But its list is invalid, so none stores it.
	index = `{"schemaVersion":2,"mediaType":"` + v1.MediaTypeImageIndex + `","manifests":"meshd has checked this route"}`
)

// Node responds to the pulls of checks, and remembers them. It is bounded and safe for concurrent
// use. A nil Node responds to nothing.
type Node struct {
	// Unseal returns "" for a header with a login that the mirror cannot read. Set it before the
	// first request.
	Unseal func(authorization string) string

	mu       sync.Mutex // guards asked, and each change of an arrival
	asked    time.Time  // about any check
	arrivals *lru.Cache[ID, Arrival]
}

// NewNode returns a Node that has seen no check.
func NewNode() *Node {
	return &Node{Unseal: func(header string) string { return header }, arrivals: lrucache.New[ID, Arrival](maxChecks)}
}

// IsRunning reports whether a check is under way. Some clients begin with a request that names no
// image, so that only its time shows to which pull it belongs.
func (n *Node) IsRunning() bool {
	if n == nil {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Since(n.asked) < runningTime
}

// Serve responds to a request if it belongs to a check, and reports whether it does.
func (n *Node) Serve(w http.ResponseWriter, r *http.Request) bool {
	if n == nil || !strings.Contains(r.URL.Path, "meshd") && !strings.Contains(r.URL.RawQuery, namePrefix) {
		return false
	}
	if m := resultOfCheck.FindStringSubmatch(r.URL.Path); m != nil {
		n.serveResult(w, ID(m[1]))
		return true
	}
	id, endpoint := parse(r)
	if id == "" {
		return false
	}
	w.Header().Set("Docker-Distribution-Api-Version", "registry/2.0")
	isManifest := endpoint == "manifests/"
	n.note(id, Arrival{Request: isManifest, Login: n.hasLogin(w, r), Held: isManifest && hasClassicStore(r)})
	switch endpoint {
	case "manifests/":
		serveManifest(w, r)
	case "token":
		writeJSON(w, map[string]string{"token": token, "access_token": token})
	default:
		http.NotFound(w, r)
	}
	return true
}

// parse returns the check and the endpoint that a request is for. A client that has pinged first
// asks the mirror's or the registry's token server, and names the check only in its scope.
func parse(r *http.Request) (id ID, endpoint string) {
	if m := checkedRepository.FindStringSubmatch(r.URL.Path); m != nil && strings.HasPrefix(r.URL.Path, "/v2/") {
		return ID(m[1]), m[2]
	}
	if m := checkedRepository.FindStringSubmatch(r.URL.Query().Get("scope")); m != nil {
		return ID(m[1]), "token"
	}
	return "", ""
}

// hasLogin reports whether a request has credentials that the mirror could use for a real pull.
func (n *Node) hasLogin(w http.ResponseWriter, r *http.Request) bool {
	if user, password, isBasic := r.BasicAuth(); isBasic {
		return user+password != ""
	}
	if r.Method == http.MethodPost {
		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		return r.PostFormValue("password") != ""
	}
	header := n.Unseal(r.Header.Get("Authorization"))
	return header != "" && header != "Bearer "+token
}

func (n *Node) note(id ID, seen Arrival) {
	n.mu.Lock()
	defer n.mu.Unlock()
	old, _ := n.arrivals.Get(id)
	seen.Request = seen.Request || old.Request
	seen.Login = seen.Login || old.Login
	seen.Held = seen.Held || old.Held
	n.arrivals.Add(id, seen)
}

func (n *Node) serveResult(w http.ResponseWriter, id ID) {
	n.mu.Lock()
	n.asked = time.Now()
	arrival, _ := n.arrivals.Get(id)
	n.mu.Unlock()
	writeJSON(w, arrival)
}

func serveManifest(w http.ResponseWriter, r *http.Request) {
	if hasClassicStore(r) {
		hold(r)
	}
	if r.Header.Get("Authorization") == "" {
		w.Header().Set("Www-Authenticate", challenge(r))
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	w.Header().Set("Content-Type", v1.MediaTypeImageIndex)
	w.Header().Set("Content-Length", strconv.Itoa(len(index)))
	w.Header().Set("Docker-Content-Digest", digest.FromString(index).String())
	_, _ = w.Write([]byte(index)) // the client may have left
}

// hasClassicStore reports whether the client is a dockerd without containerd's image store.
func hasClassicStore(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "docker/") && !strings.Contains(r.UserAgent(), "containerd")
}

// hold waits until the check has ended the pull. If the mirror responded without an image, a
// dockerd with the classic store would go on to the registry, and log in there.
func hold(r *http.Request) {
	select {
	case <-r.Context().Done():
	case <-time.After(holdTime):
	}
}

// challenge sends the client for a token to a path below the made-up repository.
func challenge(r *http.Request) string {
	repository := r.URL.Path[:strings.LastIndex(r.URL.Path, "/manifests/")]
	realm := url.URL{Scheme: "http", Host: r.Host, Path: repository + "/token"}
	if r.TLS != nil {
		realm.Scheme = "https"
	}
	return `Bearer realm="` + realm.String() + `",service="meshd"`
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(value) // the client may have left
}
