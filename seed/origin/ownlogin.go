package origin

import (
	"cmp"
	"context"
	"net/http"
)

// forNameKey marks the context of a request for a manifest or a list, and of that for its token.
type forNameKey struct{}

// use says what a request needs the credentials for.
type use struct {
	key     limitKey
	forName bool // a manifest or a list, not a blob
	check   bool // Client.CheckLogin
}

// roundTrip sends one HTTP request, unless its credentials are held back.
func (c *Client) roundTrip(ctx context.Context, q *query, h hop, authorization string) (*answer, error) {
	l, check := ctx.Value(checkedKey{}).(*lockout)
	if !check {
		l = c.lockoutOf(q.ep.name, h.cred.header)
	}
	if l == nil && isForClient(ctx) { // the client's success ends a pause of the checks
		l, _ = c.checked.Peek(access{registry: q.ep.name, cred: h.cred.id})
	}
	if l != nil && isForClient(ctx) {
		l.noteClient()
	}
	if l == nil || l.header != authorization {
		return c.sendOnce(ctx, q, h, authorization)
	}
	u := use{key: limitKeyOf(q), forName: ctx.Value(forNameKey{}) != nil, check: check}
	r := guardedRequest{c, l, q, h, u}
	if isForClient(ctx) {
		a, _, err := r.send(ctx)
		return a, err
	}
	return r.sendInTurn(ctx)
}

// guardedRequest is a request whose credentials have a lockout.
type guardedRequest struct {
	client  *Client
	lockout *lockout
	q       *query
	h       hop
	use     use
}

// sendInTurn sends the request if first this node's lockout and then the other nodes allow it.
func (r guardedRequest) sendInTurn(ctx context.Context) (*answer, error) {
	end, err := r.lockout.await(ctx, r.use)
	if err != nil {
		return nil, r.notSent(err)
	}
	defer end()
	if !r.lockout.admit(r.use) {
		return nil, r.notSent(errPaused)
	}
	turn, err := r.client.takeTurn(ctx, r.lockout, r.use)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), r.notSent(err))
	}
	a, result, err := r.sendAndTest(ctx, turn.Suspect)
	turn.End(result)
	return a, err
}

// sendAndTest sends the request, and tests the password if the request is refused. A suspect
// password is tested first, so that it fails only once.
func (r guardedRequest) sendAndTest(ctx context.Context, suspect bool) (*answer, LoginResult, error) {
	before := r.lockout.current()
	if before.wrong && before.pauses("") { // it was refused while this request waited
		return nil, LoginUnknown, r.notSent(errPaused)
	}
	testFirst := suspect || r.use.check || before.needsTest()
	tested := LoginUnknown
	if testFirst {
		tested = r.test(ctx)
	}
	if tested == LoginWrong || tested == LoginDenied {
		return nil, tested, r.refusal()
	}
	a, result, err := r.send(ctx)
	switch {
	case result != LoginDenied:
	case tested == LoginAccepted:
		r.lockout.noteTest(tested) // the account only lacks a right
	case r.lockout.beginTest():
		tested = r.test(ctx)
	}
	return a, cmp.Or(tested, result), err
}

// send sends the request, and tells the lockout of the response.
func (r guardedRequest) send(ctx context.Context) (*answer, LoginResult, error) {
	a, err := r.client.sendOnce(ctx, r.q, r.h, r.lockout.header)
	switch {
	case err != nil:
	case a.StatusCode == http.StatusUnauthorized:
		r.lockout.noteRefusal(r.use)
		return a, LoginDenied, nil
	case a.StatusCode < http.StatusBadRequest:
		r.lockout.noteSuccess(r.use.key, repetitionOf(r.q, r.h))
		return a, LoginAccepted, nil
	}
	return a, LoginUnknown, err
}

// test tells a wrong password from a missing right. At most one of its logins fails.
func (r guardedRequest) test(ctx context.Context) LoginResult {
	ctx, cancel := context.WithTimeout(ctx, headerTimeout)
	defer cancel()
	login := loginAt(r.q, r.h)
	login.checked = r.use.check && r.q.tokenRequest // a check believes what "docker login" would
	status := r.client.testPassword(ctx, login, r.lockout.lastWorked(), r.lockout.header)
	result := LoginUnknown
	switch {
	case status == http.StatusUnauthorized:
		result = LoginWrong
	case status == http.StatusForbidden && r.use.check: // as ECR responds to an expired password
		r.lockout.noteRefusal(r.use)
		result = LoginDenied
	case status != 0 && status < http.StatusBadRequest:
		result = LoginAccepted
	}
	r.lockout.noteTest(result)
	return result
}

// refusal returns the response that the request would get, because its password has failed a test.
func (r guardedRequest) refusal() error {
	challenge := []string{`Basic realm="` + r.q.ep.name + `"`}
	return &Error{Registry: r.q.ep.name, Op: r.q.op(), Status: http.StatusUnauthorized, Challenge: challenge}
}

func (r guardedRequest) notSent(why error) error {
	return &Error{Registry: r.q.ep.name, Op: r.q.op(), Status: http.StatusUnauthorized, Err: why}
}
