package hostmirrors

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/mirroraddr"
	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	probeDelay    = 500 * time.Millisecond // a request waits this long before the mirror is probed
	probePatience = time.Second            // a mirror that needs longer for the probe is silent
	probeTimeout  = 15 * time.Second       // the probe goes on, because the mirror may only be far away
	probeInterval = 5 * time.Second        // from the end of one probe to the next, at least

	// A mirror is down if a probe waits this long for its connection, or for its response. One lost
	// packet delays a connection by a second.
	connectLimit  = 1500 * time.Millisecond
	responseLimit = 5 * time.Second
)

// What a Pulse finds wrong with a mirror.
var (
	ErrSilent = errors.New("the mirror does not respond")
	ErrSelf   = errors.New("the mirror leads back to this node")
)

// processHeader is set to the value of process in the responses of this process at /v2/.
const processHeader = mirroraddr.ProcessHeader

var process = rand.Text()

// MarkOwn marks the node's response to a request, so that a Pulse recognises the node at any
// address.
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
	began     time.Time
	connected atomic.Bool // the mirror has accepted a new connection
	done      chan struct{}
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

// IsDown reports whether the mirror is down now. It needs more evidence than Err, which also reports
// a mirror that is only busy, or that was silent long ago. IsDown starts a probe if one is due. It
// does not wait for the result, so the caller has to ask again.
func (p *Pulse) IsDown() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	running := p.probe()
	switch {
	case running == nil:
		return p.err != nil
	case p.err != nil: // it only gets the time to show that it is back
		return time.Since(running.began) >= probeDelay
	case running.connected.Load():
		return time.Since(running.began) >= responseLimit
	}
	return time.Since(running.began) >= connectLimit
}

// Watch is called for each request to the mirror, with a ctx that ends with the response. It
// probes the mirror unless ctx ends within probeDelay. It returns the result of Err after the
// probe, or nil if ctx ends first.
func (p *Pulse) Watch(ctx context.Context) error {
	if !sleep.For(ctx, probeDelay) {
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
	trace := &httptrace.ClientTrace{GotConn: p.running.gotConn}
	go func() {
		err := ping(httptrace.WithClientTrace(context.Background(), trace), p.url, p.via)
		p.mu.Lock()
		defer p.mu.Unlock()
		close(p.running.done)
		p.err, p.ended, p.running = err, time.Now(), nil
	}()
	return p.running
}

// gotConn closes a reused connection, so that the probe gets a new one. On an old connection, a
// busy mirror looks like one that is down. The transport speaks HTTP/1.1, and sends the probe
// again if an idle connection is closed.
func (p *probe) gotConn(info httptrace.GotConnInfo) {
	if info.Reused {
		_ = info.Conn.Close()
		return
	}
	p.connected.Store(true)
}

// ping returns nil if another server than this node answers at /v2/ of the host of url, with any status.
func ping(ctx context.Context, url string, via http.RoundTripper) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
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
