package mirror

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/internal/salted"
)

// A runtime sends the login header of its hosts.toml with every request. If the password in it is
// outdated, pulls still work by the user's own login, so nobody may notice for a long time. But
// some registries lock an account after a few wrong passwords, so the mirror pauses such a header.
const (
	maxHeaderRefusals = 3           // in a row, after which the header is paused
	firstHeaderPause  = time.Minute // it doubles with each further refusal
	maxPauseDoublings = 4
	// Refusals for one repository within sameRefusal count once, because they come from a cache.
	sameRefusal = 30 * time.Second
)

// hasLoginHeader reports whether a request's credentials come from a header in a hosts.toml. A
// runtime has no other reason to send a password to its mirror, which never asks it for one.
func hasLoginHeader(r *http.Request) bool {
	return asksMirror(r) && usesContainerdResolver(r) && isBasic(authorization(r.Header))
}

// repeatsRefusedHeader reports whether the login in a token of the mirror is a header that the
// registry has refused. containerd 2.1 and later send the header with their request for a token.
func (m *Mirror) repeatsRefusedHeader(r *http.Request, rq request) bool {
	isRuntime := asksMirror(r) && usesContainerdResolver(r)
	if !isRuntime || rq.source != forMirror {
		return false
	}
	return m.pauses.wasRefused(rq.caller) && !m.pauses.isPullSecret(rq.Auth)
}

// notePullSecret reads the login in a POST to the token endpoint. containerd sends that request
// only if the pull has credentials of its own. It gets a 405 and goes on with a GET, in which
// those credentials look the same as a header.
func (m *Mirror) notePullSecret(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(m.cfg.BodyTimeout))
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody))
	if err != nil {
		return
	}
	form, err := url.ParseQuery(string(body))
	if err != nil || !form.Has("password") {
		return
	}
	login := form.Get("username") + ":" + form.Get("password")
	m.pauses.addPullSecret("Basic " + base64.StdEncoding.EncodeToString([]byte(login)))
}

// mayHidePullSecret reports whether the pull may have credentials of its own, such as a pod's
// secret, besides the login header that it has sent. containerd sends those only after a 401. It
// begins with the header twice: when it resolves the name, and when it fetches the content.
//
// A needless challenge does harm, because the client then sends its token in place of the header.
// So the result is true only where the registry has refused the header, in this run or an earlier
// one. It is false for dockerd and BuildKit, which do not send the user's login to a mirror.
func (m *Mirror) mayHidePullSecret(r *http.Request, rq request) bool {
	isContainerd := !isDockerd(r) && !isBuildKit(r)
	if !isContainerd || !hasLoginHeader(r) || m.pauses.works(rq.caller) {
		return false
	}
	return m.pauses.isUseless(rq.caller) || m.names.WasRefused(rq.caller)
}

// noteHeader takes the result of a request with a login header. When a pause begins, it tests the
// password and ends the pause if the password works. Some registries refuse a mistyped name in the
// same way as a wrong password.
func (m *Mirror) noteHeader(ctx context.Context, c caller, err error) {
	begun := m.pauses.note(c, err)
	if begun && m.origin.AcceptsLogin(context.WithoutCancel(ctx), c.Ref.Registry, c.Auth) {
		m.pauses.end(c)
	}
}

// headerPauses pauses the login headers whose password a registry keeps refusing. It is bounded
// and safe for concurrent use.
type headerPauses struct {
	hasher salted.Hasher
	// worked says for each repository whether a header's last use has worked or has got a 401. A
	// header is never paused for a repository in which it has worked, because some registries
	// refuse a missing right like a wrong password.
	worked *lru.Cache[salted.Hash, bool]
	// pullSecrets says when a pull has last offered a login as its own.
	pullSecrets *lru.Cache[salted.Hash, time.Time]

	mu      sync.Mutex                            // held to change an entry
	streaks *lru.Cache[salted.Hash, headerStreak] // by registry and credentials
}

// headerStreak counts the refusals since a header last worked, and describes the last one.
type headerStreak struct {
	refusals   int
	at         time.Time
	repository string
	several    bool // other repositories were refused too; otherwise only this one is paused
}

func newHeaderPauses() *headerPauses {
	return &headerPauses{
		hasher:      salted.New(),
		worked:      lrucache.New[salted.Hash, bool](maxLogins),
		pullSecrets: lrucache.New[salted.Hash, time.Time](maxLogins),
		streaks:     lrucache.New[salted.Hash, headerStreak](maxLogins),
	}
}

func (h *headerPauses) key(c caller) salted.Hash { return h.hasher.Sum(c.Ref.Registry, c.Auth) }

func (h *headerPauses) repositoryKey(c caller) salted.Hash {
	return h.hasher.Sum(c.Ref.String(), c.Auth)
}

// wasRefused reports whether the registry has refused the caller's login as a header, and has not
// accepted it since.
func (h *headerPauses) wasRefused(c caller) bool { return h.streaks.Contains(h.key(c)) }

// addPullSecret records that a pull has offered a login as its own.
func (h *headerPauses) addPullSecret(auth string) {
	h.pullSecrets.Add(h.hasher.Sum(auth), time.Now())
}

// isPullSecret reports whether a token with this login may belong to a pull that has offered it.
func (h *headerPauses) isPullSecret(auth string) bool {
	offered, _ := h.pullSecrets.Peek(h.hasher.Sum(auth))
	return time.Since(offered) < tokenTTL
}

// isPaused reports whether the caller's header must not be sent now.
func (h *headerPauses) isPaused(c caller) bool {
	s, _ := h.streaks.Get(h.key(c))
	return s.pauses(c.Ref.Repository) && !h.works(c)
}

// works reports whether the last use of the caller's header in its repository has worked.
func (h *headerPauses) works(c caller) bool {
	worked, _ := h.worked.Peek(h.repositoryKey(c))
	return worked
}

// isUseless reports whether the registry has refused the last use of the caller's header in its
// repository. If the header was never used there, it reports whether the password is outdated.
func (h *headerPauses) isUseless(c caller) bool {
	if worked, used := h.worked.Peek(h.repositoryKey(c)); used {
		return !worked
	}
	s, _ := h.streaks.Peek(h.key(c))
	return s.refusals >= maxHeaderRefusals
}

func (s headerStreak) pauses(repository string) bool {
	if !s.several && s.repository != repository {
		return false
	}
	doublings := min(s.refusals-maxHeaderRefusals, maxPauseDoublings)
	return doublings >= 0 && time.Since(s.at) < firstHeaderPause<<doublings
}

// end forgets the refusals of the caller's header.
func (h *headerPauses) end(c caller) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.streaks.Remove(h.key(c))
}

// note takes the result of a request with the caller's header, and reports whether its first pause
// has begun.
func (h *headerPauses) note(c caller, err error) bool {
	key := h.key(c)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.streaks.Remove(key)
		h.worked.Add(h.repositoryKey(c), true)
	}
	if refusesPassword(err) || errors.Is(err, oci.ErrUnauthorized) {
		h.worked.Add(h.repositoryKey(c), false)
	}
	if !refusesPassword(err) {
		return false
	}
	s, known := h.streaks.Peek(key)
	same := s.repository == c.Ref.Repository
	if s.pauses(c.Ref.Repository) || same && time.Since(s.at) < sameRefusal {
		return false
	}
	several := s.several || known && !same
	h.streaks.Add(key, headerStreak{s.refusals + 1, time.Now(), c.Ref.Repository, several})
	log.Warnw("registry refused the login header of hosts.toml (renew it with meshd setup)", "origin", c.Ref.Registry)
	return s.refusals+1 == maxHeaderRefusals
}

// refusesPassword reports whether err is a 401 to a password. A 401 to a token means only that the
// account lacks a repository.
func refusesPassword(err error) bool {
	return errors.Is(err, oci.ErrBadCredentials) || errors.Is(err, oci.ErrUnauthorized) && isBasic(registryChallenge(err))
}

// isBasic reports whether an Authorization or WWW-Authenticate header has the scheme Basic.
func isBasic(header string) bool {
	scheme, _, _ := strings.Cut(header, " ")
	return strings.EqualFold(scheme, "Basic")
}
