package access

import (
	"errors"
)

// ErrAway: the registry has just failed to answer about the same repository, or is slow.
var ErrAway = errors.New("the registry does not answer")

// ErrTryLogin: the request is to be repeated with the client's login.
var ErrTryLogin = errors.New("a login may help")
