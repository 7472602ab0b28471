package logins

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/mirror/origin"
)

const (
	maxWait     = 12 * time.Second // the wait for a turn; then the node logs in without one
	maxBlobWait = time.Second      // the same if a client may be waiting

	responseTimeout = 4 * time.Second  // for a counter's first message
	skipSilentFor   = 30 * time.Second // how long a counter is skipped after that timeout
	maxSilent       = 64               // counters that are remembered
	// restartTime is how long a pause still applies after the counters have stopped responding, as
	// during their restart.
	restartTime = time.Minute
)

var errSilent = errors.New("no response")

// Config connects Turns with the mesh.
type Config struct {
	Self    peer.ID
	Counter *Counter // of this node
	// Trusted returns the nodes that may act as the counter, in the same order on all nodes.
	Trusted func(context.Context) []peer.ID
	// Ask calls talk with a stream of Protocol, which fails when ctx ends.
	Ask func(ctx context.Context, to peer.ID, talk func(io.ReadWriter) error) error
}

// Turns implements origin.LoginTurns. It is safe for concurrent use.
type Turns struct {
	cfg    Config
	silent *lru.Cache[peer.ID, time.Time]      // when a counter did not respond
	paused *lru.Cache[origin.Login, time.Time] // until when a password stays paused if no counter responds
}

// New returns Turns.
func New(cfg Config) *Turns {
	return &Turns{cfg, lrucache.New[peer.ID, time.Time](maxSilent), lrucache.New[origin.Login, time.Time](maxAccounts)}
}

// Take implements origin.LoginTurns.
func (t *Turns) Take(ctx context.Context, l origin.Login) (origin.LoginTurn, error) {
	timeout := maxWait
	if l.ForBlob {
		timeout = maxBlobWait
	}
	wait, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	password := origin.Login{Account: l.Account, Written: l.Written, Accepted: l.Accepted, Commanded: l.Commanded}
	for _, id := range t.cfg.Trusted(wait) {
		since, _ := t.silent.Get(id)
		if time.Since(since) < skipSilentFor || wait.Err() != nil {
			continue
		}
		d, end, err := t.ask(wait, id, l)
		if err != nil {
			log.Debugw("cannot coordinate a login with a trusted node", "peer", id, "err", err)
			continue
		}
		t.paused.Add(password, time.Now().Add(min(d.Pause, restartTime)))
		if d.Pause > 0 {
			return origin.LoginTurn{}, pauseError(d.Pause)
		}
		return origin.LoginTurn{Suspect: d.Suspect, End: end}, nil
	}
	if until, _ := t.paused.Get(password); time.Now().Before(until) {
		return origin.LoginTurn{}, pauseError(time.Until(until))
	}
	return origin.LoginTurn{End: func(origin.LoginResult) {}}, ctx.Err()
}

func pauseError(pause time.Duration) error {
	return fmt.Errorf("%w (next try in %s)", origin.ErrPeersRefused, max(pause.Round(time.Second), time.Second))
}

// ask waits for a counter's decision until ctx ends. The stream of a turn stays open until end is
// called, or for StreamTimeout.
func (t *Turns) ask(ctx context.Context, id peer.ID, l origin.Login) (d decision, end func(origin.LoginResult), err error) {
	stream, cancel := context.WithTimeout(context.WithoutCancel(ctx), StreamTimeout)
	silence := time.AfterFunc(responseTimeout, func() {
		t.silent.Add(id, time.Now())
		cancel()
	})
	c := conversation{login: l, silence: silence, decided: make(chan decision), result: make(chan origin.LoginResult, 1), left: ctx.Done()}
	failed := make(chan error, 1)
	go func() {
		defer cancel()
		defer silence.Stop()
		failed <- t.open(stream, id, func(s io.ReadWriter) error { return c.talk(stream, s) })
	}()
	select {
	case d = <-c.decided:
		return d, func(r origin.LoginResult) { c.result <- r }, nil
	case err = <-failed:
		return d, nil, err
	case <-ctx.Done():
		return d, nil, errSilent
	}
}

// open calls Config.Ask, or talks to the counter in this process if id is this node.
func (t *Turns) open(ctx context.Context, id peer.ID, talk func(io.ReadWriter) error) error {
	if id != t.cfg.Self {
		return t.cfg.Ask(ctx, id, talk)
	}
	return talkTo(ctx, t.cfg.Counter, id, talk)
}

// talkTo calls talk with a stream to a counter in this process.
func talkTo(ctx context.Context, c *Counter, from peer.ID, talk func(io.ReadWriter) error) error {
	near, far := net.Pipe()
	defer near.Close()
	go func() {
		defer far.Close()
		_ = c.Serve(ctx, from, far) // talk fails too
	}()
	return talk(near)
}

// conversation is the asking node's side of a stream.
type conversation struct {
	login   origin.Login
	silence *time.Timer // runs until the counter's first message
	decided chan decision
	result  chan origin.LoginResult
	left    <-chan struct{} // closed when nobody waits for the decision
}

// talk returns an error only if it has not passed on a decision.
func (c conversation) talk(ctx context.Context, s io.ReadWriter) error {
	if err := send(s, requestOf(c.login)); err != nil {
		return err
	}
	in := newDecoder(s)
	if err := in.Decode(&struct{}{}); err != nil {
		return err
	}
	c.silence.Stop()
	var d decision
	if err := in.Decode(&d); err != nil {
		return err
	}
	select {
	case c.decided <- d:
	case <-c.left:
		return errSilent
	}
	if d.Pause > 0 {
		return nil
	}
	select {
	case result := <-c.result:
		_ = send(s, report{result})
		_, _ = s.Read(make([]byte, 1)) // wait until the counter closes, because a reset may drop the report
	case <-ctx.Done():
	}
	return nil
}
