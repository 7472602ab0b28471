package origin

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// sendPatientHead sends the HEAD q. If that stays without a response for q.patience, a GET is sent too,
// because some proxies swallow a HEAD. The HEAD goes on, because a slow registry would need as long
// again for the GET. If the GET ends first, q becomes that GET.
func (c *Client) sendPatientHead(ctx context.Context, q *query) (*answer, error) {
	request := *q
	request.patience = 0
	head, dropHead := c.sendInBackground(ctx, request)
	select {
	case r := <-head:
		return r.a, r.err
	case <-time.After(q.patience):
	}

	request.method, request.getFollows = http.MethodGet, false
	get, dropGet := c.sendInBackground(ctx, request)
	var r result
	select {
	case r = <-head:
		if !errors.Is(r.err, ErrTimeout) {
			dropGet()
			return r.a, r.err
		}
		r = <-get
	case r = <-get:
		dropHead()
	}
	*q = request
	return r.a, r.err
}

// sendInBackground starts to send q. A caller that does not take the result has to call drop.
func (c *Client) sendInBackground(ctx context.Context, q query) (_ <-chan result, drop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan result, 1)
	go func() {
		a, err := c.send(ctx, &q)
		done <- result{a, err}
	}()
	return done, func() {
		cancel()
		if r := <-done; r.err == nil {
			r.a.abandon()
		}
	}
}
