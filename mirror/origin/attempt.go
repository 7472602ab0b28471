package origin

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// answer is the response of one host: the registry, or one that it redirects to. Its body has to
// be drained or closed.
type answer struct {
	*http.Response
	cancel     context.CancelCauseFunc // ends the request; call it when done with the body
	kind       addressKinds            // of the address that answered, not that of a proxy
	redirected bool                    // a redirect led to another host, which sent this answer
	fromHarbor bool                    // see oci.Response
	fromGitLab bool                    // see oci.Response
	inOutage   bool                    // a 401 that Harbor has sent while it had no database
	hadToken   bool                    // the request had a token from the registry's token server
	tokenDate  time.Time               // when the cached token was requested; see Decision
	mirror     *mirror                 // the mirror that responded; nil for the registry
	// dropLink forgets the cached storage link (links.go). It is set only if the response came
	// from such a link, so that the registry was not asked.
	dropLink func()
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
		ep := q.ep
		defer time.AfterFunc(headerTimeout/2, func() { c.leaveIfSilent(wait, leave, ep) }).Stop()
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

// awaitAnswer sends q, and sends it again every resendTime while a caller waits, in case a request
// was lost. It returns the first response.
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
		a.fromHarbor = !h.redirected && c.pulls.isKnownHarbor(q.ep.name)
	}
	a.fromGitLab = q.tokenRequest && oci.IsGitLabTokenServer(h.url)
	a.Response = resp
	a.undoGzip(q.method)
	return a, nil
}

// verdict returns what the response means. The body stays readable.
func (a *answer) verdict() oci.Verdict {
	if a.inOutage {
		return oci.Down
	}
	r := oci.Response{
		Status: a.StatusCode, Harbor: a.fromHarbor, GitLab: a.fromGitLab,
		Challenge: a.Header.Values("WWW-Authenticate"),
	}
	if r.NeedsBody() {
		r.Body = a.drain()
		a.Body = io.NopCloser(bytes.NewReader(r.Body))
	}
	return r.Verdict()
}

// hidesOutage reports whether the response means an outage, although its status does not say so.
func (a *answer) hidesOutage() bool {
	return a.verdict() == oci.Down && oci.VerdictOf(a.StatusCode) != oci.Down
}

// isAboutCredentials reports whether the response is a 401 that other credentials, or a new token,
// may avoid.
func (a *answer) isAboutCredentials() bool {
	return a.StatusCode == http.StatusUnauthorized && a.verdict() != oci.Invalid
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
