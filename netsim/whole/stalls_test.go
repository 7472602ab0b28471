package whole

import (
	"context"
	"net/http"
	"path"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// stallAfter is how many bytes a response sends before it stalls.
const stallAfter = 64 * kib

// stalls makes the first response for some blobs pause, as TCP does after losses on a full link.
// The network in memory loses no packets.
type stalls struct {
	pauses sync.Map // time.Duration by the text of a digest
}

// around returns a handler that serves as next does, but with the pauses.
func (s *stalls) around(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			if pause, ok := s.pauses.LoadAndDelete(path.Base(r.URL.Path)); ok {
				w = &stallingWriter{ResponseWriter: w, request: r.Context(), pause: pause.(time.Duration)}
			}
		}
		next.ServeHTTP(w, r)
	})
}

type stallingWriter struct {
	http.ResponseWriter
	request context.Context
	pause   time.Duration // 0 once it is over
	written int
}

// Write implements io.Writer.
func (w *stallingWriter) Write(p []byte) (int, error) {
	if w.written >= stallAfter && w.pause > 0 {
		if !sleep.For(w.request, w.pause) {
			return 0, w.request.Err()
		}
		w.pause = 0
	}
	w.written += len(p)
	return w.ResponseWriter.Write(p)
}
