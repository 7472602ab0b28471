package harness

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// registryLeeway is how long docker-registry accepts a token after it has expired.
const registryLeeway = time.Minute

// TokenServer issues tokens for reading from a registry, by the Docker registry token protocol. It
// counts how often tokens are requested.
type TokenServer struct {
	addr string
	ca   string // file with the authority of cert
	cert tls.Certificate

	users  map[string]string   // passwords by user name
	access map[string][]string // readable repositories by user name; "" is everybody

	// Lifetime is how long the registry accepts a token, rounded up to a second. With 0, tokens
	// expire after 5 minutes, and the registry accepts them for 6. Set it before the first
	// request.
	Lifetime time.Duration

	mu       sync.Mutex
	requests map[string]int // number by "USER SCOPE", or "SCOPE" without a login
	tokens   []string       // issued
}

// StartTokenServer starts a token server with one user, User, who may read the repository
// team/app.
func StartTokenServer(t testing.TB, n Network) *TokenServer {
	t.Helper()
	return StartTokenServerFor(t, n, map[string]string{User: Password}, map[string][]string{User: {"team/app"}})
}

// StartTokenServerFor starts a token server. users has the password of each user, and access the
// repositories that each may read. Those under "" may be read without a login.
func StartTokenServerFor(t testing.TB, n Network, users map[string]string, access map[string][]string) *TokenServer {
	t.Helper()
	a := &TokenServer{addr: n.Host(202) + ":5001", users: users, access: access, requests: map[string]int{}}
	ca, cert, key := NewCertificate(t, t.TempDir(), n.Host(202))
	a.ca = ca
	var err error
	a.cert, err = tls.LoadX509KeyPair(cert, key)
	Must(t, err)
	l, err := net.Listen("tcp", a.addr)
	Must(t, err)
	srv := &http.Server{Handler: a, ReadHeaderTimeout: 10 * time.Second}
	go srv.Serve(l) //nolint:errcheck // it is closed
	t.Cleanup(func() { srv.Close() })
	return a
}

// RegistryConfig returns the auth section of docker-registry's configuration that makes the
// registry accept this server's tokens.
func (a *TokenServer) RegistryConfig() string {
	return fmt.Sprintf("auth:\n  token:\n    realm: http://%s/token\n    service: %s\n    issuer: e2e\n    rootcertbundle: %s\n", a.addr, GuardedHost, a.ca)
}

func (a *TokenServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet { // clients that try OAuth 2 first fall back to GET
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	user, password, login := r.BasicAuth()
	scope := r.URL.Query().Get("scope")
	a.mu.Lock()
	a.requests[strings.TrimSpace(user+" "+scope)]++
	a.mu.Unlock()
	if login && (password == "" || a.users[user] != password) {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	access := []any{}
	repo, actions, _ := strings.Cut(strings.TrimPrefix(scope, "repository:"), ":")
	if slices.Contains(a.access[user], repo) || slices.Contains(a.access[""], repo) {
		access = append(access, map[string]any{"type": "repository", "name": repo, "actions": strings.Split(actions, ",")})
	}
	token, err := a.Sign(user, access)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	a.mu.Lock()
	a.tokens = append(a.tokens, token)
	a.mu.Unlock()
	_ = json.NewEncoder(w).Encode(map[string]any{"token": token, "expires_in": 300})
}

// Sign makes a token that gives a user the rights in access. It is a JWT signed with ES256, with
// the certificate in its header.
func (a *TokenServer) Sign(user string, access []any) (string, error) {
	now := time.Now().Unix()
	expires := now + 300
	if a.Lifetime != 0 {
		expires = time.Now().Add(a.Lifetime - registryLeeway + time.Second - 1).Unix() // whole seconds, rounded up
	}
	token := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{
		"iss": "e2e", "sub": user, "aud": GuardedHost, "exp": expires, "nbf": now - 120, "iat": now - 120, "jti": rand.Text(), "access": access,
	})
	token.Header["x5c"] = a.cert.Certificate
	return token.SignedString(a.cert.PrivateKey)
}

// Requests returns how many tokens were requested: for each "USER SCOPE" ("SCOPE" without a
// login), and in total.
func (a *TokenServer) Requests() (each map[string]int, all int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	each = map[string]int{}
	for k, n := range a.requests {
		each[k] = n
		all += n
	}
	return each, all
}
