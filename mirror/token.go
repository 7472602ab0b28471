package mirror

import (
	"crypto/cipher"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/mirror/internal/seal"
)

const (
	// tokenMark begins each token of a mirror. It lets a mirror recognize expired tokens and
	// those of other nodes, which must never be sent to a registry.
	tokenMark = "meshd."
	// tokenTTL is how long clients are told to use a token before they ask for a new one.
	tokenTTL = 5 * time.Minute
	// tokenLife is how long a token is valid. containerd 1.6 keeps its first token for the whole pull or
	// push, however long that takes.
	tokenLife = 24 * time.Hour
	// maxLogin is the maximum length of an encoded user and password in bytes: the token that
	// holds them has to fit into the client's next header.
	maxLogin = 12 << 10
	maxToken = 2 * maxLogin
	// loginFree is the token of every client without a login. It holds nothing and is valid at
	// all nodes, so that clients go on with a pull after a restart.
	loginFree = tokenMark + "anonymous"
	// sealedLoginLife is how long a sealed login in a hosts.toml is valid: in effect, for ever.
	sealedLoginLife = 100 * 365 * 24 * time.Hour
)

// tokenContent is what a token says about its client.
type tokenContent struct {
	auth     string // Basic credentials, "" if anonymous
	registry string // the only registry that auth is for; "" if the client named none
	expires  time.Time
}

// sealer makes and opens tokens. A token is encrypted and authenticated (AES-256-GCM, random
// nonces).
type sealer struct{ aead cipher.AEAD }

func newSealer(key []byte) sealer { return sealer{seal.New(key)} }

func (s sealer) seal(p tokenContent) string { return tokenMark + s.sealFor(tokenMark, p) }

// sealLogin returns a token that stands for a login in a hosts.toml (clientsetup.SealedLogin).
func (s sealer) sealLogin(p tokenContent) string {
	return clientsetup.SealedLogin + s.sealFor(clientsetup.SealedLogin, p)
}

// sealFor encrypts the content of a token. openFor decrypts it only if it is given the same
// purpose.
func (s sealer) sealFor(purpose string, p tokenContent) string {
	plain := binary.BigEndian.AppendUint64(nil, uint64(p.expires.Unix()))
	plain = binary.AppendUvarint(plain, uint64(len(p.registry)))
	plain = append(plain, p.registry...)
	plain = append(plain, p.auth...)
	return base64.RawURLEncoding.EncodeToString(s.aead.Seal(nil, nil, plain, []byte(purpose)))
}

// open returns the content of a token, or errToken if it has expired, was changed, or is another
// node's.
func (s sealer) open(token string, now time.Time) (tokenContent, error) {
	if text, ok := strings.CutPrefix(token, clientsetup.SealedLogin); ok {
		return s.openFor(clientsetup.SealedLogin, text, now)
	}
	text, ok := strings.CutPrefix(token, tokenMark)
	if !ok {
		return tokenContent{}, errToken
	}
	return s.openFor(tokenMark, text, now)
}

func (s sealer) openFor(purpose, text string, now time.Time) (tokenContent, error) {
	if len(text) > maxToken {
		return tokenContent{}, errToken
	}
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil {
		return tokenContent{}, errToken
	}
	plain, err := s.aead.Open(nil, nil, sealed, []byte(purpose))
	if err != nil {
		return tokenContent{}, errToken
	}
	p, err := parseContent(plain)
	if err != nil {
		return tokenContent{}, err
	}
	if !now.Before(p.expires) {
		return tokenContent{}, fmt.Errorf("%w: expired", errToken)
	}
	return p, nil
}

// parseContent decodes what sealFor encoded.
func parseContent(plain []byte) (tokenContent, error) {
	if len(plain) < 8 {
		return tokenContent{}, errToken
	}
	expires := time.Unix(int64(binary.BigEndian.Uint64(plain)), 0)
	n, used := binary.Uvarint(plain[8:])
	if used <= 0 || n > uint64(len(plain)-8-used) {
		return tokenContent{}, errToken
	}
	rest := string(plain[8+used:])
	return tokenContent{registry: rest[:n], auth: rest[n:], expires: expires}, nil
}

// ownToken returns the token in an Authorization header. ok is false unless a mirror made it, this
// one or another node's.
func ownToken(auth string) (token string, ok bool) {
	scheme, token, _ := strings.Cut(auth, " ")
	token = strings.TrimSpace(token)
	return token, strings.EqualFold(scheme, "Bearer") && strings.HasPrefix(token, tokenMark)
}
