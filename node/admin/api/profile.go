package api

import (
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/meshd-project/meshd/node/admin"
)

// profilesPath is where Go programs serve their profiles.
const profilesPath = "/debug/pprof/"

// profiles has the profiles of this process that clients can get. The command line and the symbol
// table, which net/http/pprof has too, are left out: `go tool pprof` does not need them.
var profiles = map[string]http.Handler{
	"profile":   http.HandlerFunc(pprof.Profile), // of the CPU
	"heap":      pprof.Handler("heap"),
	"allocs":    pprof.Handler("allocs"),
	"goroutine": pprof.Handler("goroutine"),
	"trace":     http.HandlerFunc(pprof.Trace),
}

// getProfile responds with a profile for `go tool pprof`, or a trace for `go tool trace`.
func getProfile(w http.ResponseWriter, r *http.Request) error {
	p := profiles[r.PathValue("profile")]
	if p == nil {
		return admin.Errorf(http.StatusNotFound, "no such profile: use profile, heap, allocs, goroutine or trace")
	}
	// The server's ReadTimeout would end a profile of the CPU after 10 seconds.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	p.ServeHTTP(w, r)
	return nil
}
