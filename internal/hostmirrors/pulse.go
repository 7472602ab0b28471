package hostmirrors

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"sync"
	"time"
)

const (
	doubtTime     = time.Second      // a request waits this long before the mirror is probed
	probePatience = 2 * time.Second  // and this long for the probe; one lost packet takes a second
	probeTimeout  = 15 * time.Second // the probe goes on, because the mirror may only be far away
	probeInterval = 30 * time.Second
)

// Why a request goes past a mirror.
var (
	errSilent = errors.New("the mirror does not answer")
	errSelf   = errors.New("the mirror leads back to this node")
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

// Pulse keeps pulls from waiting for a mirror that is dead, or is this node behind another port. A
// cache may need long for its content, so Pulse judges it by a probe of /v2/. The zero value is
// ready, and safe for concurrent use.
type Pulse struct {
	mu      sync.Mutex // guards what follows
	works   bool       // the last request had an answer, so requests wait without a probe
	skipped error      // why requests go past the mirror until a probe succeeds; nil if they do not
	last    *probe
}

type probe struct {
	began time.Time
	done  chan struct{}
	err   error // set before done is closed
}

// Ask calls send, which asks the mirror at url and reports whether that timed out. If the mirror is of
// no use, Ask cancels send or does not call it, and returns why. via carries the probes.
func (p *Pulse) Ask(ctx context.Context, url string, via http.RoundTripper, send func(context.Context) (timedOut bool)) error {
	p.mu.Lock()
	works, skipped := p.works, p.skipped
	p.mu.Unlock()
	if skipped != nil {
		p.probe(url, via)
		return skipped
	}
	sending, leave := context.WithCancelCause(ctx) // the body needs it, so it ends with ctx
	sent, verdict := make(chan struct{}), make(chan error, 1)
	go func() {
		var err error
		if !works {
			err = p.judge(sent, url, via)
		}
		if err != nil {
			leave(err)
		}
		verdict <- err
	}()
	timedOut := send(sending)
	close(sent)
	err := <-verdict
	if ctx.Err() == nil {
		p.mu.Lock()
		p.works = err == nil && !timedOut
		p.mu.Unlock()
	}
	return err
}

// judge returns why a request should stop waiting, or nil. It returns when sent is closed, at the latest.
func (p *Pulse) judge(sent <-chan struct{}, url string, via http.RoundTripper) error {
	select {
	case <-sent:
		return nil
	case <-time.After(doubtTime):
	}
	pr := p.probe(url, via)
	select {
	case <-sent:
		return nil
	case <-pr.done:
	case <-time.After(time.Until(pr.began.Add(probePatience))):
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-pr.done:
		p.skipped = pr.err
	default:
		p.skipped = errSilent
	}
	return p.skipped
}

// probe returns the last probe, and begins a new one if that is old.
func (p *Pulse) probe(url string, via http.RoundTripper) *probe {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last != nil && time.Since(p.last.began) < probeInterval {
		return p.last
	}
	pr := &probe{began: time.Now(), done: make(chan struct{})}
	p.last = pr
	go func() {
		err := ping(url, via)
		p.mu.Lock()
		defer p.mu.Unlock()
		pr.err = err
		close(pr.done)
		if err == nil {
			p.skipped = nil
		}
	}()
	return pr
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
		return errSilent
	}
	defer resp.Body.Close()
	if resp.Header.Get(processHeader) == process {
		return errSelf
	}
	return nil
}
