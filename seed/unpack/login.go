package unpack

import (
	"encoding/base64"
	"fmt"
	"strings"
)

// login has the credentials of an Authorization header, in the form in which runtimes want them.
type login struct{ user, password, token string }

func parseLogin(authorization string) login {
	scheme, value, _ := strings.Cut(authorization, " ")
	switch strings.ToLower(scheme) {
	case "basic":
		text, err := base64.StdEncoding.DecodeString(value)
		user, password, ok := strings.Cut(string(text), ":")
		if err == nil && ok {
			return login{user: user, password: password}
		}
	case "bearer":
		return login{token: value}
	}
	return login{}
}

// explainToken adds the likely cause to the error of a pull by a runtime that ignores registry
// tokens. Only dockerd uses them.
func (l login) explainToken(err error) error {
	if err == nil || l.token == "" {
		return err
	}
	return fmt.Errorf("%w; this runtime ignores registry tokens: give meshd credentials with a user name and a password", err)
}
