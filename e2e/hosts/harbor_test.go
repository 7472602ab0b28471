//go:build linux

package hosts

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	harborService   = "harbor-registry"
	harborTokenLife = 30 * time.Minute
	basicChallenge  = `Basic realm="harbor"`
	noDatabase      = "failed to connect to `user=postgres database=registry`: " +
		"127.0.0.1:5432 (127.0.0.1): dial error: dial tcp 127.0.0.1:5432: connect: connection refused"
)

// login is an account of Harbor. The zero value is an anonymous client.
type login struct{ name, password string }

var (
	user  = login{harness.User, harness.Password}        // may pull and push everywhere
	robot = login{"robot$private+pull", "Secret0fRobot"} // may only pull
)

// harborCore responds as the core of Harbor 2.15.2 was seen to, in front of a docker-registry that
// lets everybody in. It leaves out the delay and the lock-out after a wrong password.
type harborCore struct {
	backend http.Handler

	mu           sync.Mutex // guards all fields below
	accounts     map[login]bool
	projects     map[project]bool
	tokens       map[string]harborToken // those that the current key has signed
	databaseDown bool
}

// harborToken keeps the rights that its account had when it was issued.
type harborToken struct {
	account login
	rights  map[project]right // a right holds for the whole project
	expires time.Time
}

type right int

const (
	noRight right = iota
	mayPull
	mayPush
)

// harborError is a response of Harbor other than a success.
type harborError struct {
	status        int
	code, message string
	challenge     string // of a 401, which has the header even if this is empty
}

func newHarborCore(backendAddr string) *harborCore {
	backend := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: backendAddr})
	backend.ErrorLog = silent
	backend.ModifyResponse = func(resp *http.Response) error {
		if location, err := resp.Location(); err == nil { // the backend does not know of TLS
			resp.Header.Set("Location", location.RequestURI())
		}
		rewriteNotFound(resp)
		return nil
	}
	return &harborCore{
		backend:  backend,
		accounts: map[login]bool{user: true, robot: true},
		projects: map[project]bool{public: true, private: true},
		tokens:   map[string]harborToken{},
	}
}

// disable disables an account. The tokens that it has already stay valid.
func (h *harborCore) disable(account login) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.accounts, account)
}

func (h *harborCore) deleteProject(p project) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.projects, p)
}

// changeSigningKey makes all tokens invalid, as a `helm upgrade` does.
func (h *harborCore) changeSigningKey() {
	h.mu.Lock()
	defer h.mu.Unlock()
	clear(h.tokens)
}

// setDatabaseDown says whether the database refuses connections.
func (h *harborCore) setDatabaseDown(down bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.databaseDown = down
}

// accountOf returns the account whose password a request has. Harbor takes a wrong password for
// none. The caller holds mu.
func (h *harborCore) accountOf(req *http.Request) login {
	name, password, _ := req.BasicAuth()
	account := login{name, password}
	if h.databaseDown || !h.accounts[account] {
		return login{}
	}
	return account
}

// rightOf returns what an account may do in a project now. The caller holds mu.
func (h *harborCore) rightOf(account login, p project) right {
	switch {
	case h.databaseDown, !h.projects[p]:
		return noRight
	case account == user:
		return mayPush
	case account == robot, p == public:
		return mayPull
	}
	return noRight
}

// serveToken refuses only `docker login`, which has no scope. Everybody else gets a token, if need
// be one without rights.
func (h *harborCore) serveToken(w http.ResponseWriter, req *http.Request) {
	if req.Method != http.MethodGet {
		http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
		return
	}
	token, ok := h.issueToken(req)
	if !ok {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	_ = json.NewEncoder(w).Encode(map[string]any{
		"token": token, "access_token": "",
		"expires_in": int(harborTokenLife.Seconds()), "issued_at": time.Now().UTC().Format(time.RFC3339),
	})
}

func (h *harborCore) issueToken(req *http.Request) (token string, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	account, repos := h.accountOf(req), scopedRepositories(req)
	if account == (login{}) && len(repos) == 0 {
		return "", false
	}
	rights := map[project]right{}
	for _, repo := range repos {
		rights[projectOf(repo)] = h.rightOf(account, projectOf(repo))
	}
	token = rand.Text()
	h.tokens[token] = harborToken{account, rights, time.Now().Add(harborTokenLife)}
	return token, true
}

func projectOf(repo string) project {
	name, _, _ := strings.Cut(repo, "/")
	return project(name)
}

// serveAPI serves everything below /v2/.
func (h *harborCore) serveAPI(w http.ResponseWriter, req *http.Request) {
	refusal := h.check(req)
	if refusal == nil {
		h.backend.ServeHTTP(w, req)
		return
	}
	if refusal.status == http.StatusUnauthorized {
		w.Header().Set("Www-Authenticate", refusal.challenge)
	}
	w.Header().Set("Docker-Distribution-Api-Version", "registry/2.0")
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(refusal.status)
	_, _ = w.Write(errorBody(refusal.code, refusal.message))
}

var inRepository = regexp.MustCompile(`^/v2/(.+)/(manifests|blobs|referrers|tags)/(.*)$`)

// check returns why Harbor refuses a request, or nil.
func (h *harborCore) check(req *http.Request) *harborError {
	repo := ""
	if match := inRepository.FindStringSubmatch(req.URL.Path); match != nil {
		repo = match[1]
	}
	needed, action := mayPull, "pull"
	if req.Method != http.MethodGet && req.Method != http.MethodHead {
		needed, action = mayPush, "push"
	}
	p := projectOf(repo)

	h.mu.Lock()
	defer h.mu.Unlock()
	account, granted := h.authenticate(req, p)
	switch {
	case repo != "" && !strings.Contains(repo, "/"):
		return &harborError{status: http.StatusBadRequest, code: "BAD_REQUEST", message: "invalid repository name: " + repo}
	case req.Header.Get("Authorization") == "":
		return unauthorized(bearerChallenge(req, repo, needed), "unauthorized")
	case repo == "" && account == login{}:
		return unauthorized(basicChallenge, "unauthorized")
	case repo == "":
		return nil
	case h.databaseDown:
		return unauthorized("", noDatabase)
	case !h.projects[p]:
		return unauthorized("", fmt.Sprintf("project %s not found", p))
	case granted < needed:
		return unauthorized(basicChallenge, fmt.Sprintf("unauthorized to access repository: %s, action: %s", repo, action))
	}
	return nil
}

// authenticate returns the account behind a request's token or password, and its right in a
// project. An invalid token has no right. The caller holds mu.
func (h *harborCore) authenticate(req *http.Request, p project) (login, right) {
	text, isToken := strings.CutPrefix(req.Header.Get("Authorization"), "Bearer ")
	if !isToken {
		account := h.accountOf(req)
		return account, h.rightOf(account, p)
	}
	token := h.tokens[text]
	if time.Now().After(token.expires) {
		return login{}, noRight
	}
	return token.account, token.rights[p]
}

func unauthorized(challenge, reason string) *harborError {
	return &harborError{http.StatusUnauthorized, "UNAUTHORIZED", reason + ": " + reason, challenge}
}

func bearerChallenge(req *http.Request, repo string, needed right) string {
	challenge := fmt.Sprintf(`Bearer realm="%s://%s/service/token",service=%q`, schemeOf(req), req.Host, harborService)
	switch {
	case repo == "":
		return challenge
	case needed == mayPush:
		return challenge + `,scope="repository:` + repo + `:pull,push"`
	}
	return challenge + `,scope="repository:` + repo + `:pull"`
}

// rewriteNotFound gives a missing tag or repository Harbor's code. Harbor passes on the codes of
// docker-registry only if its storage is missing.
func rewriteNotFound(resp *http.Response) {
	match := inRepository.FindStringSubmatch(resp.Request.URL.Path)
	if resp.StatusCode != http.StatusNotFound || match == nil || match[2] != "manifests" {
		return
	}
	_ = resp.Body.Close()
	body := errorBody("NOT_FOUND", fmt.Sprintf("artifact %s:%s not found", match[1], match[3]))
	resp.Body = io.NopCloser(bytes.NewReader(body))
	resp.Header.Set("Content-Length", fmt.Sprint(len(body)))
}

func errorBody(code, message string) []byte {
	body, _ := json.Marshal(map[string]any{"errors": []map[string]string{{"code": code, "message": message}}})
	return append(body, '\n')
}
