//go:build linux

package chaos

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// symptom is what an origin does wrong.
type symptom int

const (
	trickles        symptom = iota // sends content at outage.rate
	hangs                          // accepts requests for content and does not answer
	stalls                         // sends the headers of content and then nothing
	lacks                          // answers 404 for content
	delaysManifests                // answers each request for a manifest after manifestDelay
	holdsManifests                 // does not answer requests for manifests by digest
	holdsAll                       // answers no request
)

const (
	// farRate is the speed, in bytes a second, of an answer of a healthy origin. A piece takes
	// longer than swarm.PassTime, as from a registry on the internet.
	farRate = 4 * harness.MiB
	// catchUpRate is the speed of an answer that an outage has held up, once that is over.
	catchUpRate = 64 * harness.MiB
	// trickleRate is enough to keep a node's time-outs from ending an answer, and too little for
	// a piece to arrive while a test waits.
	trickleRate = 4 << 10

	manifestDelay = 700 * time.Millisecond
)

// outage is a fault of an origin. It lasts until the test ends it. The answers that it has held
// up then go on as usual.
type outage struct {
	symptom symptom
	only    string // it hits only requests that have this in their path
	rate    int64  // bytes a second of each answer, if the origin trickles

	hits atomic.Int64 // requests so far
	over chan struct{}
	end  func()
}

func (o *outage) lasts() bool {
	select {
	case <-o.over:
		return false
	default:
		return true
	}
}

// hold waits for the end of the outage or of the request.
func (o *outage) hold(ctx context.Context) {
	select {
	case <-o.over:
	case <-ctx.Done():
	}
}

// origin is the front of a registry or hub. It sets the speed of answers, and plays outages.
type origin struct {
	name      string
	isContent func(*http.Request) bool // whether a request is for a layer or file
	outage    atomic.Pointer[outage]   // the last one; nil before the first
}

// begin starts an outage.
func (o *origin) begin(out *outage) {
	out.over = make(chan struct{})
	out.end = sync.OnceFunc(func() { close(out.over) })
	o.outage.Store(out)
}

// outageFor returns the outage that hits a request, or nil.
func (o *origin) outageFor(r *http.Request) *outage {
	out := o.outage.Load()
	if out == nil || !out.lasts() || !strings.Contains(r.URL.Path, out.only) {
		return nil
	}
	if !o.shows(out.symptom, r) {
		return nil
	}
	out.hits.Add(1)
	return out
}

// shows reports whether a symptom concerns requests of the kind of r.
func (o *origin) shows(s symptom, r *http.Request) bool {
	switch s {
	case holdsAll:
		return true
	case delaysManifests:
		return strings.Contains(r.URL.Path, "/manifests/")
	case holdsManifests:
		return strings.Contains(r.URL.Path, "/manifests/sha256:")
	case lacks:
		return o.isContent(r)
	default:
		return o.isContent(r) && r.Method == http.MethodGet
	}
}

// serve lets next answer a request, as far as an outage allows.
func (o *origin) serve(w http.ResponseWriter, r *http.Request, next http.Handler) {
	out := o.outageFor(r)
	if out != nil {
		switch out.symptom {
		case lacks:
			notFound(w, "BLOB_UNKNOWN")
			return
		case hangs, holdsManifests, holdsAll:
			out.hold(r.Context())
		case delaysManifests:
			pause(r.Context(), manifestDelay)
		case trickles, stalls: // pacedWriter plays these
		}
	}
	if o.isContent(r) {
		w = &pacedWriter{ResponseWriter: w, ctx: r.Context(), outage: out}
	}
	next.ServeHTTP(w, r)
}

// pacedWriter sends a body as slowly as its outage says, or as a healthy origin does.
type pacedWriter struct {
	http.ResponseWriter
	ctx    context.Context
	outage *outage // may be nil
}

func (w *pacedWriter) Write(p []byte) (sent int, err error) {
	for sent < len(p) && err == nil {
		rate := w.rate()
		part := p[sent:min(len(p), sent+int(rate/4))]
		if err := w.await(len(part), rate); err != nil {
			return sent, err
		}
		var n int
		n, err = w.ResponseWriter.Write(part)
		sent += n
	}
	return sent, err
}

// rate returns the present speed in bytes a second.
func (w *pacedWriter) rate() int64 {
	switch {
	case w.outage == nil:
		return farRate
	case w.outage.symptom == trickles && w.outage.lasts():
		return w.outage.rate
	}
	return catchUpRate
}

// await sends what was written before, and waits until n more bytes may follow.
func (w *pacedWriter) await(n int, rate int64) error {
	if err := http.NewResponseController(w.ResponseWriter).Flush(); err != nil {
		return err
	}
	if w.outage != nil && w.outage.symptom == stalls {
		w.outage.hold(w.ctx)
	}
	pause(w.ctx, time.Duration(n)*time.Second/time.Duration(rate))
	return w.ctx.Err()
}

// pause lets the time d pass, unless ctx ends first.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
