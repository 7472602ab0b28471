package origin

import (
	"context"
	"errors"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// maxChecked is the number of client credentials for which CheckLogin remembers refusals.
const maxChecked = 64

// checkedKey is the context key under which CheckLogin passes its *lockout.
type checkedKey struct{}

// CheckLogin finds out whether a registry accepts credentials, by asking for an image that does
// not exist. The credentials need not be the operator's, but refusals pause them in the same way.
// During a pause, CheckLogin returns the last result. With LoginUnknown, the error is that of the
// request.
func (c *Client) CheckLogin(ctx context.Context, missing Request) (LoginResult, error) {
	ep, err := c.endpoint(missing.Registry)
	if err != nil {
		return LoginUnknown, err
	}
	l := c.lockoutToCheck(ep.name, missing.Authorization)
	c.tokens.forgetRefusals(ep.name, newCredential(missing.Authorization))
	c.AdoptToken(missing.Ref, missing.Authorization, "", 0) // a cached token outlives its password
	missing.Decision = &Decision{TokenSince: time.Now()}
	resp, err := c.Do(context.WithValue(ctx, checkedKey{}, l), missing)
	if err == nil {
		resp.Body.Close()
	}
	switch s := l.current(); {
	case s.wrong:
		return LoginWrong, nil
	case errors.Is(err, ErrPeersRefused):
	case err != nil && !isRefusal(err): // the registry is down
	case s.refusals > 0 && errors.Is(err, oci.ErrUnauthorized):
		return LoginDenied, nil
	case l.acceptedWithin(firstLockout):
		return LoginAccepted, nil
	}
	return LoginUnknown, err
}

// lockoutToCheck returns the operator's lockout if header has the operator's credentials. For
// other credentials, it returns a lockout that pauses only calls of CheckLogin.
func (c *Client) lockoutToCheck(registry, header string) *lockout {
	if l := c.lockoutOf(registry, header); l != nil {
		return l
	}
	l := newLockout(registry, header)
	for _, other := range c.checked.Values() {
		if other.account == l.account {
			l.written = time.Now() // the account has a new password
		}
	}
	key := access{registry: registry, cred: newCredential(header).id}
	known, found, _ := c.checked.PeekOrAdd(key, l)
	if found {
		return known
	}
	return l
}
