package gateway

import (
	"encoding/json"
	"net/http"
	"sync"
	"time"
)

// WaitHeader in a request asks for progress reports while no byte of the file comes. Each interim
// response (102) has a report in the same header: a Waiting as JSON.
const WaitHeader = "Meshd-Waiting"

// waitEvery is the time between two interim responses.
const waitEvery = time.Second

// Here, as the value of Waiting.Reader, means that this node itself reads the file from its
// origin.
const Here = "here"

// Waiting is the progress of a file while no byte goes to the client yet.
type Waiting struct {
	Read    int64  `json:"read"`              // bytes that this node has received so far
	Reader  string `json:"reader,omitempty"`  // reader of a file of unknown length: Here or peer ID
	Address string `json:"address,omitempty"` // of that peer, for people
}

// maxWaiting is the maximum length of the value of a WaitHeader in bytes.
const maxWaiting = 1 << 10

// ParseWaiting parses the value of a WaitHeader.
func ParseWaiting(value string) (Waiting, bool) {
	var w Waiting
	if len(value) > maxWaiting || json.Unmarshal([]byte(value), &w) != nil || w.Read < 0 {
		return Waiting{}, false
	}
	return w, true
}

// reportWaiting sends interim responses with the file's progress every waitEvery, if the client
// asked for them. The caller calls stop before it writes the answer; more calls of stop do
// nothing.
func (h *Handler) reportWaiting(w http.ResponseWriter, r *http.Request, f File) (stop func()) {
	if r.Header.Get(WaitHeader) == "" || !r.ProtoAtLeast(1, 1) {
		return func() {}
	}
	quit := make(chan struct{})
	var done sync.WaitGroup
	done.Go(func() {
		tick := time.NewTicker(waitEvery)
		defer tick.Stop()
		control := http.NewResponseController(w)
		for {
			select {
			case <-quit:
				_ = control.SetWriteDeadline(time.Time{})
				return
			case <-r.Context().Done():
				return
			case <-tick.C:
			}
			text, _ := json.Marshal(f.Waiting()) // numbers and strings always marshal
			w.Header().Set(WaitHeader, string(text))
			_ = control.SetWriteDeadline(time.Now().Add(h.cfg.WriteTimeout))
			w.WriteHeader(http.StatusProcessing)
			w.Header().Del(WaitHeader)
		}
	})
	return sync.OnceFunc(func() {
		close(quit)
		done.Wait()
	})
}
