package origin

import (
	"cmp"
	"context"
	"net/http"

	"github.com/meshd-project/meshd/internal/oci"
)

// forNameKey is a context key. It marks a request for a manifest or a list, and the token request
// that belongs to it.
type forNameKey struct{}

// use says what a request needs the credentials for.
type use struct {
	key     limitKey
	forName bool // a manifest or a list, not a blob
	check   bool // the request comes from Client.CheckLogin
}

// roundTrip sends one HTTP request, unless its credentials are paused.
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
	if before.wrong && before.pauses("") { // the password was refused while this request waited
		return nil, LoginUnknown, r.notSent(errPaused)
	}
	tested := LoginUnknown
	if r.testsFirst(before, suspect) {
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
	case before.wrong:
		tested = LoginWrong
	case r.lockout.beginTest():
		tested = r.test(ctx)
	}
	return a, cmp.Or(tested, result), err
}

// testsFirst reports whether the password is tested before the request is sent.
func (r guardedRequest) testsFirst(s streak, suspect bool) bool {
	switch {
	case r.use.check:
		return true
	case r.hidesRefusal():
		return s.wrong || !r.lockout.acceptedWithin(provenForNames)
	case s.wrong: // tests and requests alternate, because a registry may refuse every test
		return (s.refusals-maxRefusals)%2 == 1
	}
	return suspect || s.refusals > 0 && !s.tested
}

// hidesRefusal reports whether the request succeeds with a wrong password too. Harbor then issues
// an anonymous token, and refuses only a login without a scope.
func (r guardedRequest) hidesRefusal() bool {
	return r.q.tokenRequest && r.h.url.Query().Get("service") == harborService
}

// send sends the request, and records the response in the lockout.
func (r guardedRequest) send(ctx context.Context) (*answer, LoginResult, error) {
	a, err := r.client.sendOnce(ctx, r.q, r.h, r.lockout.header)
	switch {
	case err != nil, a.verdict() == oci.Down, a.verdict() == oci.Invalid:
	case a.StatusCode == http.StatusUnauthorized:
		r.lockout.noteRefusal(r.use)
		return a, LoginDenied, nil
	// This success does not prove the password. It counts only for a client's request, which ends
	// the pause because requests for the client's layers may follow.
	case r.hidesRefusal() && !isForClient(ctx):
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
	// CheckLogin trusts the token server's response, as "docker login" does.
	login.checked = r.use.check && r.q.tokenRequest || r.hidesRefusal()
	status := r.client.testPassword(ctx, login, r.lockout.lastWorked(), r.lockout.header)
	result := LoginUnknown
	switch {
	case status == http.StatusUnauthorized:
		result = LoginWrong
		defer r.client.reportWrongPassword(ctx, r.q.ep.name, r.lockout.header)
	case status == http.StatusForbidden && r.use.check: // as ECR responds to an expired password
		r.lockout.noteRefusal(r.use)
		result = LoginDenied
	case status != 0 && status < http.StatusBadRequest:
		result = LoginAccepted
	}
	r.lockout.noteTest(result)
	return result
}

// refusal returns the 401 for a request that is not sent because its password has just failed a
// test. The registry would have responded in the same way.
func (r guardedRequest) refusal() error {
	challenge := []string{`Basic realm="` + r.q.ep.name + `"`}
	return &Error{Registry: r.q.ep.name, Op: r.q.op(), Status: http.StatusUnauthorized, Challenge: challenge}
}

func (r guardedRequest) notSent(why error) error {
	return &Error{Registry: r.q.ep.name, Op: r.q.op(), Status: http.StatusUnauthorized, Err: why}
}
