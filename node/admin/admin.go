package admin

import (
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/internal/share"
)

var log = logging.Logger("meshd/admin")

// How many requests are served at the same time. Some routes wait for registries, file servers or
// peers, and must leave room for probes and for the commands that show what hangs.
const (
	maxRequests    = 128 // for one route; more than one file server may have (package mirror/gateway)
	maxAllRequests = 192
)

// Handler answers an authorized request. If it returns an *Error, the client gets the status and
// the message of that error. For any other error the client gets only status 500. A handler that
// returns an error must not have written to w.
type Handler func(w http.ResponseWriter, r *http.Request) error

// Route is an HTTP method and a path, with the Handler that answers the requests for them.
type Route struct {
	Method string // GET (which includes HEAD), POST, PUT or DELETE
	// a pattern of http.ServeMux without method, host and trailing slash: /v1/pins/{digest}
	Path   string
	Handle Handler
}

// isWrite reports whether requests with an HTTP method may change something. Only GET and HEAD may
// not.
func isWrite(method string) bool { return method != http.MethodGet && method != http.MethodHead }

// methods are those that a Route may have, and HEAD.
var methods = []string{http.MethodDelete, http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut}

// New returns the HTTP handler of the admin API. It passes each request that guard allows to the
// Handler of its route. New panics if a route is invalid or a duplicate, because that is a mistake
// in the program.
func New(guard Guard, routes []Route) http.Handler {
	mux := http.NewServeMux()
	for _, r := range routes {
		if r.Method == http.MethodHead || !slices.Contains(methods, r.Method) || r.Handle == nil {
			panic(fmt.Sprintf("admin: route %s %s", r.Method, r.Path))
		}
		mux.HandleFunc(r.Method+" "+r.Path, func(w http.ResponseWriter, req *http.Request) {
			req.Body = http.MaxBytesReader(w, req.Body, MaxBody)
			if err := r.Handle(w, req); err != nil {
				refuse(w, err)
			}
		})
	}
	return limitRequests(mux, guard.protect(exactRoutes(mux)))
}

// exactRoutes returns a handler that answers requests without a route: with 405 if the path has other
// methods, else with 404. ServeMux alone would clean the path and redirect the client.
func exactRoutes(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var allowed []string
		for _, method := range methods {
			other := *r
			other.Method = method
			if _, pattern := mux.Handler(&other); pattern != "" && path.Clean(r.URL.Path) == r.URL.Path {
				allowed = append(allowed, method)
			}
		}
		switch list := strings.Join(allowed, ", "); {
		case list == "":
			refuse(w, Errorf(http.StatusNotFound, "no such route"))
		case !slices.Contains(allowed, r.Method):
			w.Header().Set("Allow", list)
			refuse(w, Errorf(http.StatusMethodNotAllowed, "method %s not allowed, use %s", r.Method, list))
		default:
			mux.ServeHTTP(w, r)
		}
	})
}

// limitRequests returns a handler that passes requests to h, and responds with 503 to those for
// which their route in mux has no slot.
func limitRequests(mux *http.ServeMux, h http.Handler) http.Handler {
	slots := share.New(maxAllRequests, maxRequests)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		_, route := mux.Handler(r)
		release, ok := slots.Try(route)
		if !ok {
			refuse(w, &Error{Status: http.StatusServiceUnavailable, Message: "too many requests at once", RetryAfter: time.Second})
			return
		}
		defer release()
		h.ServeHTTP(w, r)
	})
}
