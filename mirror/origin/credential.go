package origin

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strings"
)

// credential is the Authorization header of a client. It is never printed.
type credential struct {
	header string   // "" is anonymous
	basic  bool     // user and password, which a token server accepts
	id     [32]byte // keyed hash of header; zero for anonymous
}

// exchangeable reports whether a token server can issue a token for the credential. A client's own
// token is sent as it is.
func (c credential) exchangeable() bool { return c.header == "" || c.basic }

// String implements fmt.Stringer without the secret.
func (c credential) String() string {
	switch {
	case c.header == "":
		return "anonymous"
	case c.basic:
		return "basic"
	}
	return "token"
}

// GoString implements fmt.GoStringer without the secret.
func (c credential) GoString() string { return c.String() }

// hashKey is the random key for hashes of credentials. Only this process has it, so nobody else
// can guess credentials from their hashes.
var hashKey = func() []byte {
	key := make([]byte, sha256.Size)
	_, _ = rand.Read(key) // never fails
	return key
}()

func newCredential(authorization string) credential {
	authorization = strings.TrimSpace(authorization)
	scheme, rest, _ := strings.Cut(authorization, " ")
	basic := strings.EqualFold(scheme, "basic")
	if basic {
		// podman and skopeo without credentials send an empty user and password.
		if userPass, err := base64.StdEncoding.DecodeString(strings.TrimSpace(rest)); err == nil && string(userPass) == ":" {
			return credential{}
		}
	}
	if authorization == "" {
		return credential{}
	}
	mac := hmac.New(sha256.New, hashKey)
	mac.Write([]byte(authorization))
	return credential{header: authorization, basic: basic, id: [32]byte(mac.Sum(nil))}
}
