package exchange

import (
	"io"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// deadline ends a request that takes too long. It can be extended, for instance by the time for
// which this node itself has delayed the request.
type deadline struct {
	mu    sync.Mutex
	timer *time.Timer // nil: no end
	end   time.Time
}

// newDeadline returns a deadline that calls expired after d, or never if d is 0.
func newDeadline(d time.Duration, expired func()) *deadline {
	t := &deadline{end: time.Now().Add(d)}
	if d > 0 {
		t.timer = time.AfterFunc(d, expired)
	}
	return t
}

func (t *deadline) extend(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer == nil || d <= 0 || !t.timer.Stop() {
		return
	}
	t.end = t.end.Add(d)
	t.timer.Reset(time.Until(t.end))
}

// pause stops the clock until the caller calls resume, which returns the length of the pause.
func (t *deadline) pause() (resume func() time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	began, runs := time.Now(), t.timer != nil && t.timer.Stop()
	return func() time.Duration {
		t.mu.Lock()
		defer t.mu.Unlock()
		paused := time.Since(began)
		if t.end = t.end.Add(paused); runs {
			t.timer.Reset(time.Until(t.end))
		}
		return paused
	}
}

func (t *deadline) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Stop()
	}
}

// progress counts the bytes of a piece as they are read from a peer or the origin, and reports how
// many are here every swarm.ProgressInterval. The core estimates from that when the piece will be
// complete.
type progress struct {
	io.Reader
	report   func(got int64, held bool)
	got      int64
	reported time.Time
	waited   time.Duration // for our own rate limits and disk, since then
}

// begin starts a new reporting interval. got is how many bytes of the piece are here.
func (p *progress) begin(got int64) { p.got, p.reported, p.waited = got, time.Now(), 0 }

func (p *progress) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	p.got += int64(n)
	if passed := time.Since(p.reported); n > 0 && passed >= swarm.ProgressInterval {
		p.report(p.got, p.waited > passed/2)
		p.begin(p.got)
	}
	return n, err
}

// pieceBody is the body of a piece. Bytes that come extend its deadline.
type pieceBody struct {
	io.Reader
	timeout *deadline
}

func (b pieceBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.timeout.extend(dataport.TransferTime(n))
	return n, err
}
