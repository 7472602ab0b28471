package origin

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ErrPeersRefused means that the credentials are paused because the registry has refused the same
// account on other nodes. This node's password may be valid. It wraps ErrLoginPaused.
var ErrPeersRefused = fmt.Errorf("%w: the registry has refused this account's password on other nodes", ErrLoginPaused)

// LoginTurns limits the failed logins of all nodes together.
type LoginTurns interface {
	// Take waits until a login may be sent. Its error wraps ErrPeersRefused, unless ctx has ended.
	Take(ctx context.Context, l Login) (LoginTurn, error)
}

// Login describes a request with a password. Other nodes may see it, because no field is derived
// from the password.
type Login struct {
	Account   string    // identifies the registry and the user
	Scope     string    // identifies the repository
	Written   time.Time // when the password was set; zero if that is unknown, or it is wrong
	Accepted  time.Time // when the registry last accepted it; may be zero
	Commanded bool      // the operator has just run a command that needs it
	ForBlob   bool      // a client of some node may be waiting
}

// LoginTurn is the permission for one login.
type LoginTurn struct {
	Suspect bool              // the password may be wrong, and should be tested first
	End     func(LoginResult) // must be called once
}

// LoginResult is what a registry has said about a password. Nodes send these values to each other.
type LoginResult string

// The results.
const (
	LoginUnknown  LoginResult = ""
	LoginAccepted LoginResult = "accepted"
	LoginDenied   LoginResult = "denied" // the password is wrong, or only lacks a right
	LoginWrong    LoginResult = "wrong"
)

// tokenUsers are the user names that go with the short-lived tokens of Amazon, Google and Azure.
// They name no account that could be locked, and each node may have another token.
var tokenUsers = []string{"AWS", "oauth2accesstoken", "00000000-0000-0000-0000-000000000000"}

// takeTurn waits until the mesh allows this node to send the credentials (Config.LoginTurns).
func (c *Client) takeTurn(ctx context.Context, l *lockout, u use) (LoginTurn, error) {
	login, needed := l.describe(u)
	if !needed || slices.Contains(tokenUsers, userOf(l.header)) || c.cfg.LoginTurns == nil {
		return LoginTurn{End: func(LoginResult) {}}, nil
	}
	return c.cfg.LoginTurns.Take(ctx, login)
}

// accountOf returns Login.Account. All tokens for a registry count as one account.
func accountOf(registry, header string) string { return registry + "/" + shortHash(userOf(header)) }

// userOf returns the user's name in an Authorization header, or "" if it has none.
func userOf(header string) string {
	decoded, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(header, "Basic "))
	user, _, found := strings.Cut(string(decoded), ":")
	if !found {
		return ""
	}
	return user
}

// shortHash returns a hash that is long enough to tell a few names apart. It is too short to
// reveal a token that is used as a user name.
func shortHash(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:2])
}
