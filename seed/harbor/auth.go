package harbor

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/meshd-project/meshd/internal/textfile"
)

// minSecret is the minimum length of a token or password in bytes.
const minSecret = 8

// Auth checks the credentials of requests. The zero value accepts none.
type Auth struct {
	open     bool                // no credentials needed
	accepted []credential        // one of them is enough
	tokens   [][sha256.Size]byte // hashes of tokens in the URLs of webhooks
	keys     [][]byte            // senders sign the bodies of webhooks with one of them
}

// credential is a header that lets a request pass: its name and the hash of its value.
type credential struct {
	header string
	sum    [sha256.Size]byte
}

// ParseAuth reads the file of --preheat-auth. Each line is one accepted credential, in one of
// Harbor's modes:
//
//	none
//	basic USER:PASSWORD
//	bearer TOKEN
//	header NAME: VALUE
//
// or for webhooks alone, because some registries can send no header of the user's choice:
//
//	url TOKEN
//	hmac KEY
//
// Empty lines and those that begin with # are ignored. Errors name the line, but contain no
// secret.
func ParseAuth(data []byte) (Auth, error) {
	text, err := textfile.Decode(data)
	if err != nil {
		return Auth{}, err
	}
	var a Auth
	lines := bufio.NewScanner(bytes.NewReader(text))
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if err := a.add(line); err != nil {
			return Auth{}, fmt.Errorf("line %d: %w", n, err)
		}
	}
	if err := lines.Err(); err != nil {
		return Auth{}, err
	}
	if !a.open && len(a.accepted)+len(a.tokens)+len(a.keys) == 0 {
		return Auth{}, errors.New("no credentials: want lines of " + modes)
	}
	return a, nil
}

// modes lists the possible lines for error messages.
const modes = "none, basic USER:PASSWORD, bearer TOKEN, header NAME: VALUE, url TOKEN or hmac KEY"

// add parses one line. It adds a credential, or turns the check off for the mode none.
func (a *Auth) add(line string) error {
	mode, rest, _ := strings.Cut(line, " ")
	rest = strings.TrimSpace(rest)
	switch mode {
	case "none":
		a.open = true
		return nil
	case "basic":
		user, password, ok := strings.Cut(rest, ":")
		if !ok || user == "" || len(password) < minSecret {
			return fmt.Errorf("want basic USER:PASSWORD with a password of %d bytes or more", minSecret)
		}
		r := http.Request{Header: http.Header{}}
		r.SetBasicAuth(user, password)
		return a.accept("Authorization", r.Header.Get("Authorization"))
	case "bearer":
		// A token has no spaces, so this is a comment. In a password it could be part of it.
		rest, _, _ = strings.Cut(rest, " #")
		rest = strings.TrimSpace(rest)
		if len(rest) < minSecret {
			return fmt.Errorf("want bearer TOKEN with a token of %d bytes or more", minSecret)
		}
		return a.accept("Authorization", "Bearer "+rest)
	case "url":
		if len(rest) < minSecret || url.PathEscape(rest) != rest {
			return fmt.Errorf("want url TOKEN with a token of %d bytes or more, of letters, digits, - and _", minSecret)
		}
		a.tokens = append(a.tokens, sha256.Sum256([]byte(rest)))
		return nil
	case "hmac":
		if len(rest) < minSecret {
			return fmt.Errorf("want hmac KEY with a key of %d bytes or more", minSecret)
		}
		a.keys = append(a.keys, []byte(rest))
		return nil
	case "header":
		name, value, ok := strings.Cut(rest, ":")
		value = strings.TrimSpace(value)
		if !ok || len(value) < minSecret || !httpguts.ValidHeaderFieldName(name) {
			return fmt.Errorf("want header NAME: VALUE with a value of %d bytes or more", minSecret)
		}
		return a.accept(name, value)
	}
	return errors.New("want " + modes)
}

func (a *Auth) accept(header, value string) error {
	if !httpguts.ValidHeaderFieldValue(value) {
		return errors.New("invalid character for a header")
	}
	a.accepted = append(a.accepted, credential{http.CanonicalHeaderKey(header), sha256.Sum256([]byte(value))})
	return nil
}

// allows reports whether a request with header h may pass. It compares in constant time.
func (a Auth) allows(h http.Header) bool {
	ok := a.open
	for _, c := range a.accepted {
		sum := sha256.Sum256([]byte(h.Get(c.header)))
		ok = subtle.ConstantTimeCompare(sum[:], c.sum[:]) == 1 || ok
	}
	return ok
}

// whyUnauthorized returns the message of a 401. It depends only on the request, so it reveals
// nothing about the accepted credentials.
func whyUnauthorized(r *http.Request) string {
	// Harbor's portal saves a login as {"username": USER, "password": PASSWORD}. Harbor 2.15 then
	// sends a random one of these two entries as the login.
	user, _, _ := r.BasicAuth()
	if user == "username" || user == "password" {
		return "wrong credentials: in the auth mode BASIC, Harbor sends only the user name or only the password. " +
			"Choose OAUTH or CUSTOM in Harbor, and add a bearer or header line to the file of the setting preheat-auth"
	}
	return "wrong or missing credentials: see the file of the setting preheat-auth"
}
