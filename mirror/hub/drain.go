package hub

import (
	"net/http"
	"strings"
)

// drainRetryAfter is the Retry-After of a stopping node, in seconds. The Python client 1.x adds a
// second and tries five more times, which outlasts the 20 s that a node may take to stop.
const drainRetryAfter = "4"

// Drain makes clients that retry wait with their next file until the node is back. If the node
// stopped in the middle of that file, not all of these clients would resume. Other requests are
// still served.
func (h *Hub) Drain() { h.draining.Store(true) }

// postpone tells a client to try again later if Drain asks for that, and reports whether it did.
func (h *Hub) postpone(w http.ResponseWriter, r *http.Request, rt route) bool {
	newFile := rt.question == resolve && r.Method == http.MethodGet && r.Header.Get("Range") == ""
	if !h.draining.Load() || !newFile || !strings.Contains(r.UserAgent(), "hf_hub/") {
		return false
	}
	w.Header().Set("Retry-After", drainRetryAfter)
	writeError(w, r, http.StatusServiceUnavailable, "this node is stopping")
	return true
}
