package origin

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"time"
)

// answer is the response of one host: the registry, or one that it redirects to. Its body has to
// be drained or closed.
type answer struct {
	*http.Response
	cancel     context.CancelCauseFunc // ends the request; call it when done with the body
	kind       addressKinds            // of the address that answered, not that of a proxy
	redirected bool                    // a redirect led to another host, which sent this answer
	mirror     *mirror                 // that the request went to; nil for the registry
	dropLink   func()                  // set if the answer came by a kept link, so that the registry was not asked
}

// getKey is the same for GETs of a blob that would get the same answer. It is zero for other requests.
type getKey struct{ registry, request string }

// attempt sends q and waits until the first byte of the answer is here. Any answer but 2xx and 304 is an
// error. A slow GET of a blob goes on after a time-out, and the next attempt gets its answer.
func (c *Client) attempt(ctx context.Context, q *query) (*answer, error) {
	own := *q // the caller may change q afterwards
	own.header = q.header.Clone()
	var key getKey
	if q.blob && q.method == http.MethodGet && !q.unread {
		key = getKey{q.ep.name, fmt.Sprint(q.url, q.header, q.cred.id)} // Sprint sorts maps
	}
	wait, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	if q.patience > 0 {
		defer time.AfterFunc(q.patience, func() { leave(context.DeadlineExceeded) }).Stop()
	}
	if q.patience == 0 || q.isPatient() {
		go c.leaveIfSilent(wait, leave, q.ep)
	}
	a, _, err := c.gets.Do(wait, key, func(ctx context.Context) (*answer, error) {
		return c.awaitAnswer(ctx, &own, key)
	})
	if err != nil {
		return nil, networkError(ctx.Err(), q, nil, err)
	}
	end := a.cancel
	stop := context.AfterFunc(ctx, func() { end(context.Cause(ctx)) })
	a.cancel = func(cause error) {
		stop()
		end(cause)
	}
	return a, nil
}

// awaitAnswer sends q, and again every resendTime while somebody waits, in case a request was lost. The
// first answer counts.
func (c *Client) awaitAnswer(ctx context.Context, q *query, key getKey) (*answer, error) {
	first, cancelFirst := c.begin(ctx, q)
	again, cancelAgain := (<-chan result)(nil), func() {}
	for {
		select {
		case r := <-first:
			cancelAgain()
			return r.a, r.err
		case r := <-again:
			cancelFirst()
			return r.a, r.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(resendTime):
			if q.replayable() && !c.gets.idle(key) {
				cancelAgain()
				again, cancelAgain = c.begin(ctx, q)
			}
		}
	}
}

// result is how one request ended.
type result struct {
	a   *answer
	err error
}

// begin sends q in the background. The answer comes with the first byte of its body.
func (c *Client) begin(ctx context.Context, q *query) (<-chan result, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan result, 1)
	go func() {
		a, err := c.followRedirects(ctx, q)
		if err == nil {
			a.awaitByte()
		}
		if err == nil && a.hasRange() {
			c.unsupported.works(q, rangeRequest)
		}
		done <- result{a, err}
	}()
	return done, cancel
}

// awaitByte waits for the first byte of the body, or for its end. The body still returns that byte.
func (a *answer) awaitByte() {
	body := bufio.NewReaderSize(a.Body, 16)
	_, _ = body.Peek(1) // the next Read returns the error again
	a.Body = struct {
		io.Reader
		io.Closer
	}{body, a.Body}
}

// causeOf returns why ctx was cancelled, or nil if ctx has not ended.
func causeOf(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return context.Cause(ctx)
}

// sendToHop sends q to one host. If the host asks for credentials, sendToHop repeats q with a
// token or with the client's login. The registry itself gets the login only if no token is to be
// had, because ghcr.io refuses requests that have a login.
func (c *Client) sendToHop(ctx context.Context, q *query, h hop) (*answer, error) {
	authorization := h.cred.header
	if !q.tokenRequest && !h.redirected {
		if header := c.tokens.expected(ctx, q, h.cred); header != "" {
			authorization = header
		} else if h.cred.basic && q.repeatable() {
			authorization = ""
		}
	}
	a, err := c.roundTrip(ctx, q, h, authorization)
	if err != nil || a.StatusCode < 400 || q.tokenRequest || !h.cred.exchangeable() || !q.rewind() {
		return a, err
	}
	if a.StatusCode == http.StatusUnauthorized {
		if ch, ok := bearerChallenge(a.Header.Values("WWW-Authenticate")); ok {
			return c.answerChallenge(ctx, q, h, a, ch, authorization)
		}
	}
	if authorization == "" && h.cred.basic && refusesAnonymous(a.StatusCode) {
		a.drain()
		return c.sendLogin(ctx, q, h)
	}
	return a, nil
}

// refusesAnonymous reports whether a registry may have sent this status only because the request
// was anonymous. Then the same request with a login may succeed.
func refusesAnonymous(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusGone, http.StatusTooManyRequests:
		return true
	}
	return false
}

// sendLogin sends q with the client's login.
func (c *Client) sendLogin(ctx context.Context, q *query, h hop) (*answer, error) {
	a, err := c.roundTrip(ctx, q, h, h.cred.header)
	if err == nil && a.StatusCode < 400 {
		c.tokens.expectLogin(q, h.cred)
	}
	return a, err
}

// answerChallenge gets the token that a host asks for in its 401, and repeats the request with it.
// If there is no usable token and the host also accepts logins, it gets the client's login instead.
// rejected is the Authorization header that led to the 401.
func (c *Client) answerChallenge(ctx context.Context, q *query, h hop, a *answer, ch map[string]string, rejected string) (*answer, error) {
	ownKind := h.ownKind
	if ownKind == 0 {
		ownKind = a.kind
	}
	refusal := answerError(q, a)
	tokenCtx, mayLogIn := ctx, h.cred.basic && asksForLogin(refusal.Challenge)
	if mayLogIn { // leave time for that
		var cancel context.CancelFunc
		tokenCtx, cancel = context.WithTimeout(ctx, headerTimeout/failoverShare)
		defer cancel()
	}
	key, token, err := c.tokenFor(tokenCtx, q, h, ch, ownKind, rejected)
	switch {
	case err != nil && mayLogIn && ctx.Err() == nil:
		log.Debugw("no token, sending the login to the registry itself", "origin", q.ep.name, "err", err)
		return c.sendLogin(ctx, q, h)
	case err != nil:
		return nil, tokenError(refusal, err)
	}
	if a, err = c.roundTrip(ctx, q, h, token); err != nil {
		return nil, err
	}
	switch {
	case a.StatusCode == http.StatusUnauthorized:
		c.tokens.reject(q, h.cred, key, token)
		if mayLogIn && q.rewind() {
			a.drain()
			return c.sendLogin(ctx, q, h)
		}
	case !h.redirected:
		c.tokens.expect(q, h.cred, key, ownKind)
	}
	return a, nil
}

// tokenFor returns the Authorization header with the token that a challenge asks for, and the key
// of that token.
func (c *Client) tokenFor(ctx context.Context, q *query, h hop, ch map[string]string, ownKind addressKinds, rejected string) (tokenKey, string, error) {
	key, err := newTokenKey(q, h, ch)
	if err != nil {
		return key, "", err
	}
	c.tokens.discard(accessOf(q, h.cred), key, rejected)
	token, err := c.tokens.get(ctx, q.ep, ownKind, key, h.cred)
	return key, token, err
}

// sendOnce sends one HTTP request. The answer's body can be read until its cancel is called.
func (c *Client) sendOnce(ctx context.Context, q *query, h hop, authorization string) (*answer, error) {
	w, err := q.ep.wayTo(ctx, h.url, h.allowed, q.blob)
	if err != nil {
		return nil, q.ep.explainAddress(h.url, err)
	}
	if !q.moreAddresses && !h.redirected {
		var end func()
		ctx, end = c.contacts.watch(ctx, h.url)
		defer end()
	}
	ctx, cancel := context.WithCancelCause(ctx)
	a := &answer{cancel: cancel, redirected: h.redirected, kind: w.kind}
	trace := httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		if w.proxy == nil {
			a.kind = kindOfConn(info.Conn.RemoteAddr())
		}
	}}
	req := (&http.Request{
		Method: q.method,
		URL:    h.url,
		Header: q.header.Clone(),
	}).WithContext(httptrace.WithClientTrace(ctx, &trace))
	if req.Header == nil {
		req.Header = make(http.Header)
	}
	agent := c.agents.choose(ctx, q.ep.name)
	req.Header.Set("User-Agent", agent)
	if req.Header.Get("Accept-Encoding") == "" {
		req.Header.Set("Accept-Encoding", "identity")
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	if q.body != nil {
		req.Body = io.NopCloser(q.body)
		req.ContentLength = -1
		if sized, ok := q.body.(interface{ Len() int }); ok {
			req.ContentLength = int64(sized.Len())
		}
	}
	resp, err := w.RoundTrip(req)
	if err != nil {
		cancel(nil)
		c.contacts.first.noteError(h.url.Host, err)
		return nil, q.ep.explainAddress(h.url, err)
	}
	if !q.tokenRequest {
		c.agents.note(ctx, q.ep.name, agent, resp.StatusCode)
		c.pulls.note(q, resp)
	}
	a.Response = resp
	a.undoGzip(q.method)
	return a, nil
}

// drain reads the rest of a small body and closes it, so that the connection can be reused. A
// long, slow or broken body is abandoned. It returns what was read, at most 64 KiB.
func (a *answer) drain() []byte {
	stop := time.AfterFunc(errorBodyWait, func() { a.cancel(ErrTimeout) })
	defer stop.Stop()
	// docker-registry announces a longer body than it sends, which ends in an error. Return what
	// was read.
	body, _ := io.ReadAll(io.LimitReader(a.Body, maxErrorBody))
	_ = a.Body.Close()
	a.cancel(nil)
	return body
}

// abandon closes the body without reading the rest of it, which may be long.
func (a *answer) abandon() {
	a.cancel(nil) // before Close, which would otherwise read the rest
	_ = a.Body.Close()
}
