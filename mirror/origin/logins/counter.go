package logins

import (
	"context"
	"io"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/mirror/origin"
)

var log = logging.Logger("meshd/logins")

// Limits for the streams of Counter.Serve.
const (
	MaxStreams    = 4096
	StreamTimeout = 30 * time.Second
)

const maxAccounts = 1024

// Counter gives turns to the nodes that trust this one. It is safe for concurrent use.
type Counter struct {
	trusts   func(context.Context, peer.ID) bool
	mu       sync.Mutex // guards all accounts
	accounts *lru.Cache[string, *account]
}

// NewCounter returns a counter that knows of no refusals.
func NewCounter(trusts func(context.Context, peer.ID) bool) *Counter {
	return &Counter{trusts: trusts, accounts: lrucache.New[string, *account](maxAccounts)}
}

// Serve handles one stream of Protocol. The caller closes it when ctx ends or Serve returns.
func (c *Counter) Serve(ctx context.Context, from peer.ID, s io.ReadWriter) error {
	in := newDecoder(s)
	var r request
	if err := in.Decode(&r); err != nil {
		return err
	}
	t := &turn{Login: r.login(), node: from, asked: time.Now(), decided: make(chan decision, 1)}
	if err := send(s, struct{}{}); err != nil {
		return err
	}
	t.trusted = c.trusts(ctx, from)
	a := c.account(t.Account)
	var rep report
	c.change(a, func() { a.waiting = append(a.waiting, t) })
	defer c.change(a, func() { a.end(t, rep.Result) })
	defer time.AfterFunc(headStart, func() { c.change(a, func() {}) }).Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case d := <-t.decided:
		if err := send(s, d); err != nil || d.Pause > 0 {
			return err
		}
	}
	err := in.Decode(&rep)
	if rep.Result == origin.LoginWrong {
		log.Warnw("registry refused the password of a node", "peer", from, "account", t.Account)
	}
	return err
}

func (c *Counter) account(name string) *account {
	c.mu.Lock()
	defer c.mu.Unlock()
	a, ok := c.accounts.Get(name)
	if !ok {
		a = new(account)
		c.accounts.Add(name, a)
	}
	return a
}

// change calls f, and then gives the turns that have become possible.
func (c *Counter) change(a *account, f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	a.advance()
}
