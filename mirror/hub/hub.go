package hub

import (
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/outcome"
)

var log = logging.Logger("meshd/hub")

// Config says where the hub is.
type Config struct {
	URL       *url.URL          // of the hub
	Transport http.RoundTripper // for requests to the hub; it follows no redirects
	// Token returns the Authorization header with the operator's own token, "" if there is none. It is
	// for preheats and pins, never for clients.
	Token func() (string, error)
}

// Files gives access to the hub's files through the mesh. Implementations are safe for concurrent
// use.
type Files interface {
	// Joined reports whether there is a mesh yet.
	Joined() bool
	// HubFile returns a file of the hub.
	HubFile(f File, a Access) (gateway.File, error)
	// HubDigest returns the digest by which the list of a commit names a file.
	HubDigest(f File) digest.Digest
}

// Access says how the mesh gets a file that a client may read.
type Access struct {
	// Authorization is the client's own header, which goes to the hub only. A public file is read with
	// it only if the hub limits anonymous requests.
	Authorization string
	Limited       bool // the hub has just done so
	Private       bool // the hub does not give the file to everybody
	FromPeers     bool // the hub is not to be asked
}

// File names a file at the hub. The hub itself has told its size and digest.
type File struct {
	Path string // escaped, below the hub's URL; it names a commit, so that the content never changes
	At   string // path and query to which the hub has redirected this path; "" if that is unknown
	Size int64
	// SHA256 is the digest of the content, in hex. Small files have none: Git is their name in git.
	SHA256, Git string
	Proven      bool // Git was made from the content; otherwise it only looks so
}

// Hub answers requests for the hub. It is safe for concurrent use.
type Hub struct {
	client    client
	files     Files
	gateway   *gateway.Handler
	requests  *share.Slots // by repository
	memory    *memory
	names     *names.Resolver
	token     func() (string, error)
	described *lru.Cache[revisionKey, time.Time] // when the hub was last asked whether each commit is public
	saved     *lru.Cache[revisionKey, listState] // what the resolver has stored of each commit
	layers    *lru.Cache[layerKey, locatedLayer]
	maxPlain  int64 // size from which on clients insist on the hub's own transfer
	draining  atomic.Bool
}

// New returns a handler that serves the hub's files from the mesh, and makes the resolver know models.
func New(cfg Config, resolver *names.Resolver, files Files) *Hub {
	h := &Hub{
		client: newClient(cfg.URL, cfg.Transport), files: files, memory: newMemory(), names: resolver, token: cfg.Token, maxPlain: maxPlain,
		gateway: gateway.New(gateway.Config{HeaderTimeout: headerTimeout}, nil), requests: share.New(maxRequests, maxRepositoryRequests),
		layers: lrucache.New[layerKey, locatedLayer](maxLayers), saved: lrucache.New[revisionKey, listState](maxRevisions),
		described: lrucache.New[revisionKey, time.Time](maxRevisions),
	}
	resolver.UseHub(h)
	return h
}

// Authorization implements names.Hub.
func (h *Hub) Authorization() (string, error) { return h.token() }

// hasMesh reports whether files come from the mesh, and not straight from the hub.
func (h *Hub) hasMesh() bool { return h.files != nil && h.files.Joined() }

const (
	// maxPlain is the size in bytes above which the Python client refuses a file over plain HTTP.
	maxPlain = 50_000_000_000
	// maxRepositoryRequests is how many requests for one repository are answered at once. Some
	// clients open a hundred connections for one file.
	maxRepositoryRequests = 1024
	// maxRequests is the same for all repositories. It leaves room on the port for other clients.
	maxRequests = 2 * maxRepositoryRequests
	// headerTimeout is how long a client waits for the header of a file. Python clients give up
	// after 10 s, and do not try again.
	headerTimeout = 5 * time.Second
)

// ServeHTTP implements http.Handler for requests that Match.
func (h *Hub) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.tellURL(w, r)
	rt := parsePath(hubPath(r))
	if h.postpone(w, r, rt) {
		return
	}
	release, ok := h.requests.Try(rt.repository.path())
	if !ok {
		h.fail(w, r, gateway.ErrBusy)
		return
	}
	defer release()
	err := errForward
	switch reads := r.Method == http.MethodGet || r.Method == http.MethodHead; {
	case rt.question == resolve && reads && h.hasMesh():
		err = h.serveFile(w, r, rt)
	case rt.question == pathsInfo && r.Method == http.MethodPost, (rt.question == info || rt.question == tree || rt.question == refs) && reads:
		err = h.serveQuestion(w, r, rt)
	case !reads:
		rt.question = other
	}
	switch {
	case err == nil:
	case errors.Is(err, errForward):
		h.forward(w, r, rt)
	default:
		h.fail(w, r, err)
	}
}

// errForward means that only the hub itself can answer.
var errForward = errors.New("only the hub can answer")

// fail answers with an error: the hub's own, if it has answered. If the client has left, it ends the
// connection.
func (h *Hub) fail(w http.ResponseWriter, r *http.Request, err error) {
	o := outcome.Of(r.Context())
	if r.Context().Err() != nil {
		o.Left = true
		panic(http.ErrAbortHandler)
	}
	var no *answer
	if errors.As(err, &no) {
		o.Status, o.Problem = no.status, no.Error()
		log.Debugw("request refused by the hub", "path", r.URL.Path, "err", err)
		no.write(w, r)
		return
	}
	log.Warnw("request for the hub failed", "path", r.URL.Path, "err", err)
	status, text := http.StatusGatewayTimeout, "the hub does not answer, and no copy is here"
	var problem *gateway.Error
	switch {
	case openfiles.Exhausted(err):
		status, text = gateway.ErrOutOfFiles.Status, gateway.ErrOutOfFiles.Err.Error()
		o.OutOfFiles = true
	case errors.As(err, &problem):
		status, text = problem.Status, problem.Err.Error()
	}
	o.Status, o.Problem = status, text
	writeError(w, r, status, text)
}

// writeError responds with an error of this node.
func writeError(w http.ResponseWriter, r *http.Request, status int, text string) {
	w.Header().Set("X-Error-Message", text)
	w.Header().Set("Cache-Control", "no-store")
	http.Error(w, "meshd: "+text, repeatable(r, status))
}

// authorization returns a client's credentials for the hub.
func authorization(r *http.Request) string { return r.Header.Get("Authorization") }
