package hostmirrors

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	doubtTime     = 500 * time.Millisecond // a request waits this long before the mirror is probed
	probePatience = time.Second            // a mirror that needs longer for the probe is silent
	probeTimeout  = 15 * time.Second       // the probe goes on, because the mirror may only be far away
	probeInterval = 5 * time.Second        // from the end of one probe to the next, at least
)

// What a Pulse finds wrong with a mirror.
var (
	ErrSilent = errors.New("the mirror does not respond")
	ErrSelf   = errors.New("the mirror leads back to this node")
)

// processHeader has the value process in the answers of this process at /v2/.
const processHeader = "Meshd-Process"

var process = rand.Text()

// MarkOwn marks the node's answer to a request, so that a Pulse knows the node at any address.
func MarkOwn(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v2/" {
		w.Header().Set(processHeader, process)
	}
}

// Pulse finds out whether a mirror is down, or is this node behind another port. A cache may need
// long for its content, so Pulse judges it by a probe of /v2/. It is safe for concurrent use.
type Pulse struct {
	url string
	via http.RoundTripper

	mu      sync.Mutex // guards what follows
	err     error      // result of the last probe that has ended
	ended   time.Time  // when it did
	running *probe     // nil if none does
}

type probe struct {
	began time.Time
	done  chan struct{}
}

// NewPulse returns the pulse of the mirror at url. via carries the probes.
func NewPulse(url string, via http.RoundTripper) *Pulse { return &Pulse{url: url, via: via} }

// Err returns ErrSilent, ErrSelf or nil. It does not wait. While the result is an error, calls of
// Err start new probes, to notice when the mirror is back.
func (p *Pulse) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.err != nil:
		p.probe()
	case p.running != nil && time.Since(p.running.began) > probePatience:
		return ErrSilent
	}
	return p.err
}

// Watch accompanies a request to the mirror, and probes the mirror unless ctx ends soon. It returns
// what Err says after the probe, or nil if ctx ends first.
func (p *Pulse) Watch(ctx context.Context) error {
	if !sleep.For(ctx, doubtTime) {
		return nil
	}
	p.mu.Lock()
	running := p.probe()
	p.mu.Unlock()
	if running != nil {
		select {
		case <-running.done:
		case <-ctx.Done():
			return nil
		}
	}
	return p.Err()
}

// probe starts a probe unless one is running or has just ended, and returns the running one. p.mu is
// held.
func (p *Pulse) probe() *probe {
	if p.running != nil || time.Since(p.ended) < probeInterval {
		return p.running
	}
	p.running = &probe{began: time.Now(), done: make(chan struct{})}
	go func() {
		err := ping(p.url, p.via)
		p.mu.Lock()
		defer p.mu.Unlock()
		close(p.running.done)
		p.err, p.ended, p.running = err, time.Now(), nil
	}()
	return p.running
}

// ping returns nil if another server than this node answers at /v2/ of the host of url, with any status.
func ping(url string, via http.RoundTripper) error {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	req.URL.Path, req.URL.RawPath = "/v2/", ""
	resp, err := via.RoundTrip(req)
	if err != nil {
		return ErrSilent
	}
	defer resp.Body.Close()
	if resp.Header.Get(processHeader) == process {
		return ErrSelf
	}
	return nil
}
