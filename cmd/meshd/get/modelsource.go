package get

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// hubURL is the hub that models come from unless the node has named another.
const hubURL = "https://huggingface.co"

// restartTime is how long a download waits for a node that has gone, before it turns to the hub.
// Without it, an upgrade of the nodes would send every host to the hub.
const restartTime = 2 * time.Second

// modelSource is the Source for the files of a model, whose File.URL is a path at the hub. It sends
// each request to the node, and to the hub if the node does not respond. Several Jobs may use
// it at once, each for another file.
type modelSource struct {
	Direct
	node string // URL; "" to use only the hub
	dog  *watchdog
	note func(string)

	hub      atomic.Value // URL, a string; "" if the node has responded without naming its hub
	nodeGone atomic.Bool  // the node did not respond to the last request
	lastRead sync.Map     // by File.URL: the offset, an int64, at which the node's last response began
}

func (m *Model) newSource() *modelSource {
	s := &modelSource{Direct: Direct{Client: m.Client}, note: m.Note}
	s.hub.Store(cmp.Or(m.hub, hubURL))
	if m.Node != "" {
		s.node, s.dog = "http://"+m.Node+hub.Prefix, &watchdog{ping: PingMirror(m.Node)}
	}
	return s
}

// list returns the commit and the files of a revision.
func (s *modelSource) list(ctx context.Context, repository, revision, auth string) (commit string, files []hub.Listed, err error) {
	if _, err := url.Parse(s.node); err != nil {
		return "", nil, &Error{Code: 2, Err: errors.New("--mirror-addr is not HOST:PORT")}
	}
	ask := func(ctx context.Context, base string, transport http.RoundTripper) {
		var at *url.URL
		if at, err = url.Parse(base); err == nil {
			commit, files, err = hub.List(ctx, at, transport, repository, revision, auth)
		}
	}
	for tries := 1; ; tries++ {
		if s.node != "" {
			guarded, stop := s.dog.guard(ctx)
			ask(guarded, s.node, s)
			stop()
			s.setNodeGone(err != nil && ctx.Err() == nil && hub.StatusOf(err) == 0)
		}
		if at := s.hub.Load().(string); at != "" && (s.node == "" || s.nodeGone.Load()) {
			ask(ctx, at, s.Client)
		}
		wait, again := hub.TryAgain(err)
		if s.nodeGone.Load() && err != nil && hub.StatusOf(err) == 0 {
			again = minRetryDelay<<(tries-1) < restartTime // a host without egress needs its node back
		}
		if !again || tries > maxFailures || !sleep.For(ctx, max(wait, minRetryDelay<<tries)) {
			return commit, files, listError(err)
		}
		s.note(fmt.Sprintf("the hub is busy or unreachable, trying again: %v", err))
	}
}

// RoundTrip sends a request to the node and learns which hub the node uses. The user's token is for
// that hub, and must not go to another if the node stops.
func (s *modelSource) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(hub.URLHeader, "1")
	resp, err := s.Client.RoundTrip(r)
	if err == nil {
		s.hub.Store(resp.Header.Get(hub.URLHeader))
	}
	return resp, err
}

// Open implements Source.
func (s *modelSource) Open(ctx context.Context, f File, off int64, tag string) (*Answer, error) {
	at := s.hub.Load().(string)
	if at == "" {
		return s.openAtNode(ctx, f, off, tag)
	}
	// If the node's last response broke off before its first byte, the hub gets this attempt.
	last, _ := s.lastRead.LoadAndDelete(f.URL)
	stuck := last == off
	hangs := false
	if s.node != "" && !stuck {
		a, err := s.openAtNode(ctx, f, off, tag)
		if err == nil {
			s.lastRead.Store(f.URL, off)
		}
		gone := noResponse(err) && ctx.Err() == nil
		s.setNodeGone(gone)
		if !gone {
			return a, err
		}
		hangs = errors.Is(err, errNodeHangs)
	}
	f.URL = at + f.URL
	a, err := s.Direct.Open(ctx, f, off, tag)
	if hangs {
		err = awaitNode(err)
	}
	return a, err
}

// probe returns an error if f cannot be read. The hub lists a gated model even without a token.
func (s *modelSource) probe(ctx context.Context, f File) error {
	a, err := s.Open(ctx, f, 0, "")
	if err != nil {
		return err
	}
	s.lastRead.Delete(f.URL)
	return a.Body.Close()
}

// openAtNode requests a file from the node. If the node has just gone, it gets time to restart.
func (s *modelSource) openAtNode(ctx context.Context, f File, off int64, tag string) (*Answer, error) {
	f.URL = s.node + f.URL
	for began := time.Now(); ; {
		a, err := watched{s.Direct, s.dog}.Open(ctx, f, off, tag)
		if !noResponse(err) || s.nodeGone.Load() || time.Since(began) > restartTime || !sleep.For(ctx, minRetryDelay) {
			return a, err
		}
	}
}

func (s *modelSource) setNodeGone(gone bool) {
	wasGone := s.nodeGone.Swap(gone)
	if gone && !wasGone && s.hub.Load() != "" {
		s.note("from the hub: the node does not answer")
	}
}

// noResponse reports whether a request has failed without an HTTP status.
func noResponse(err error) bool {
	var failed *file.Error
	return errors.Is(err, ErrUnavailable) || errors.As(err, &failed) && failed.Status == 0
}

// listError turns a response of the hub that is not a list of files into an error with an exit
// code.
func listError(err error) error {
	switch hub.StatusOf(err) {
	case 0:
		return err
	case http.StatusNotFound:
		return &Error{Code: ExitNotFound, Err: err}
	case http.StatusUnauthorized:
		return &Error{Code: ExitDenied, Err: errors.New("there is no such repository, or it needs a token (--token-file, or HF_TOKEN)")}
	case http.StatusForbidden:
		return &Error{Code: ExitDenied, Err: err}
	}
	return &Error{Code: 1, Err: err}
}
