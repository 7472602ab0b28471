package hub

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/names"
)

const (
	card    = "README.md"
	weights = "weights"
	model   = "models/org/m"
)

// gated gives the card to everybody, and all other files to the token "reader".
var gated = hubtest.Repository{Gated: true, Tokens: []string{"reader"}, Open: []string{card}}

// modelSite is a site with one model, whose permissions do not expire during a test.
type modelSite struct {
	*site
	commit string
}

func newModelSite(t *testing.T, r hubtest.Repository) modelSite {
	t.Helper()
	s := newSite(t, mirror.Config{GrantTTL: time.Hour})
	s.Distance = 0
	s.Add(model, r)
	return modelSite{s, s.Commit(model, "main", map[string][]byte{card: small, weights: large, "config": []byte("{}")})}
}

func (s *site) handler() *Hub { return s.front.Config.Handler.(*Hub) }

// want fails the test unless a request with a token, or without one, gets a status.
func (s modelSite) want(status int, method, path, token string) {
	s.t.Helper()
	var headers []string
	if token != "" {
		headers = []string{"Authorization", bearer + token}
	}
	if resp, _ := s.do(method, path, "", headers...); resp.StatusCode != status {
		s.t.Errorf("%s %s with token %q: %d, want %d", method, path, token, resp.StatusCode, status)
	}
}

// wantFile is want for the HEAD of a file. A 200 means that the mesh would deliver it.
func (s modelSite) wantFile(status int, name, token string) {
	s.t.Helper()
	s.want(status, http.MethodHead, "/org/m/resolve/"+s.commit+"/"+name, token)
}

// wantLists is want for the revision and its list of files.
func (s modelSite) wantLists(status int, token string) {
	s.t.Helper()
	s.want(status, http.MethodGet, "/api/models/org/m/revision/main", token)
	s.want(status, http.MethodGet, "/api/models/org/m/tree/"+s.commit+"?recursive=true", token)
}

// wantFetchedWith checks the credentials with which the mesh was last asked for a file.
func (s modelSite) wantFetchedWith(authorization string) {
	s.t.Helper()
	s.files.mu.Lock()
	defer s.files.mu.Unlock()
	if got := s.files.auths[len(s.files.auths)-1]; got != authorization {
		s.t.Errorf("the mesh was asked with %q, want %q", got, authorization)
	}
}

// The card of a gated model opens no other file, and the other files do not close the card. That
// holds whoever reads the card and when, and also while the hub is away.
func TestAnswerAboutFileHoldsForThatFile(t *testing.T) {
	for name, before := range map[string]func(s modelSite){
		"card first":      func(s modelSite) { s.wantFile(200, card, "") },
		"lists first":     func(s modelSite) { s.wantLists(200, "reader") },
		"weights first":   func(s modelSite) { s.wantFile(200, weights, "reader") },
		"card by a guest": func(s modelSite) { s.wantLists(200, "guest"); s.wantFile(200, card, "guest") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newModelSite(t, gated)
			before(s)
			s.wantFile(200, card, "")
			s.wantFetchedWith("")
			s.wantFile(200, weights, "reader")
			s.wantFetchedWith(bearer + "reader")
			s.wantFile(200, card, "guest")
			s.wantFile(403, weights, "guest")
			s.wantFile(401, weights, "")
			s.wantLists(200, "reader")
			s.wantFile(404, "optional", "reader")
			s.wantFile(403, "optional", "guest")

			s.SetStatus(http.StatusServiceUnavailable)
			s.wantLists(200, "reader")
			s.wantFile(200, weights, "reader")
			s.wantFetchedWith(bearer + "reader")
			s.wantFile(404, "optional", "reader")
			for _, token := range []string{"", "guest"} {
				s.wantFile(200, card, token)
				s.wantFile(503, weights, token)
			}
		})
	}
}

// Neither other nodes nor the next run take a gated model for public because its card is.
func TestGatedModelIsNotShared(t *testing.T) {
	s := newModelSite(t, hubtest.Repository{})
	s.wantLists(200, "")
	if tags := s.handler().names.Known(); len(tags) == 0 {
		t.Fatal("the public model is not saved")
	}
	s.SetAccess(model, gated)
	s.want(200, http.MethodGet, "/api/models/org/m/revision/main", "reader")
	s.wantFile(200, card, "")
	if tags := s.handler().names.Known(); len(tags) > 0 {
		t.Errorf("saved: %v", tags)
	}
	if tag, _ := s.handler().names.Answer(t.Context(), names.Question{Name: mainOfModel, Mode: names.Current, MaxAge: time.Hour}); tag.Target != (names.Target{}) {
		t.Errorf("told to other nodes: %v", tag)
	}
}

// onePeer is a trusted node that names a list of files. It implements
// names.Witnesses and names.Content.
type onePeer struct {
	manifest []byte
	commit   string
}

func (onePeer) AnyConnected(context.Context) bool                              { return true }
func (onePeer) AwaitTurn(context.Context, fetch.Request, time.Duration) func() { return func() {} }
func (onePeer) HasSeeds() bool                                                 { return false }
func (onePeer) Tell(names.Name)                                                {}
func (onePeer) TellGrants(names.Name, names.Hash, bool)                        {}
func (onePeer) CheckPublic(context.Context, oci.Ref, digest.Digest) error      { return nil }
func (p onePeer) Manifest(context.Context, fetch.Request) ([]byte, error)      { return p.manifest, nil }

func (p onePeer) Ask(context.Context, names.Question) []names.Report {
	return []names.Report{{Resolution: names.NewResolution(names.Target{Digest: digest.FromBytes(p.manifest), Commit: p.commit}, time.Now(), true)}}
}

// Another node may call a gated model public. The token of a client with access is used all the same.
func TestWrongPeerDoesNotCostTheToken(t *testing.T) {
	s := newModelSite(t, gated)
	h := s.handler()
	other := New(Config{URL: h.client.base, Transport: http.DefaultTransport}, newResolver(t, mirror.Config{}, documents{}), s.files)
	manifest, err := lookUp(t, other, bearer+"reader")
	if err != nil {
		t.Fatal(err)
	}
	h.names.Join(names.Mesh{Content: onePeer{manifest, s.commit}, Witnesses: onePeer{manifest, s.commit}})
	s.Fail(1, http.StatusServiceUnavailable)
	s.wantFile(200, card, "") // the peer is asked
	s.want(200, http.MethodGet, "/org/m/resolve/"+s.commit+"/config", "reader")
	s.wantFetchedWith(bearer + "reader")
	s.wantFile(401, weights, "")
}

// A public model becomes gated. Clients with access go on at once, and all others lose it.
func TestModelBecomesGated(t *testing.T) {
	s := newModelSite(t, hubtest.Repository{})
	s.wantFile(200, "config", "")
	s.wantLists(200, "")
	s.SetAccess(model, gated)
	s.want(200, http.MethodGet, "/org/m/resolve/"+s.commit+"/"+weights, "reader")
	s.wantFetchedWith(bearer + "reader")
	s.wantFile(401, "config", "")
}

// A client that knows the commit asks for no branch. The hub's response counts only for access-ttl.
func TestCommitOfAModelThatTurnsPrivateIsRefused(t *testing.T) {
	s := modelSite{site: newSite(t, mirror.Config{GrantTTL: time.Nanosecond})}
	s.Add(model, hubtest.Repository{})
	s.commit = s.Commit(model, "main", map[string][]byte{weights: large})
	s.wantLists(200, "")
	s.wantFile(200, weights, "")
	s.SetAccess(model, hubtest.Repository{Private: true})
	s.wantFile(401, weights, "")
}

// One refusal ends all that a token was allowed.
func TestRevokedTokenLosesAllFiles(t *testing.T) {
	s := newModelSite(t, gated)
	s.wantFile(200, weights, "reader")
	s.SetAccess(model, hubtest.Repository{Gated: true})
	s.wantFile(403, "config", "reader")
	s.SetStatus(http.StatusServiceUnavailable)
	s.wantFile(503, weights, "reader")
}

// A private repository has no open files, so one file proves access to all while the hub is away.
func TestPrivateModelInOutage(t *testing.T) {
	s := newModelSite(t, hubtest.Repository{Private: true, Tokens: []string{"reader"}})
	s.wantLists(200, "reader")
	s.wantFile(200, card, "reader")
	s.SetStatus(http.StatusServiceUnavailable)
	s.wantLists(200, "reader")
	s.wantFile(200, weights, "reader")
	for _, token := range []string{"", "guest"} {
		s.wantLists(503, token)
		s.wantFile(503, weights, token)
	}
}

// A commit that turns public does not make a branch public that only a token has resolved.
func TestPublicCommitOpensNoBranch(t *testing.T) {
	s := newModelSite(t, hubtest.Repository{Private: true, Tokens: []string{"reader"}})
	s.wantLists(200, "reader")
	s.SetAccess(model, hubtest.Repository{})
	s.want(200, http.MethodGet, "/api/models/org/m/revision/"+s.commit, "")
	s.want(200, http.MethodGet, "/api/models/org/m/tree/"+s.commit+"?recursive=true", "")
	s.SetStatus(http.StatusServiceUnavailable)
	s.wantFile(200, weights, "")
	s.want(503, http.MethodGet, "/api/models/org/m/revision/main", "")
}

func TestPreheatOfGatedModelNeedsAccess(t *testing.T) {
	s := newModelSite(t, gated)
	for token, want := range map[string]error{"": oci.ErrDenied, bearer + "guest": oci.ErrDenied, bearer + "reader": nil} {
		if _, err := lookUp(t, s.handler(), token); !errors.Is(err, want) {
			t.Errorf("with %q: %v, want %v", token, err, want)
		}
	}
}

// A list in which the hub hides digests from a guest does not hide the files from a client with access.
func TestListWithHiddenDigestsIsIncomplete(t *testing.T) {
	s := newModelSite(t, gated)
	s.Front = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Header.Get("Authorization") != bearer+"guest" {
			next.ServeHTTP(w, r)
			return
		}
		whole := httptest.NewRecorder()
		next.ServeHTTP(whole, r)
		_, _ = w.Write(regexp.MustCompile(`[0-9a-f]{64}`).ReplaceAll(whole.Body.Bytes(), bytes.Repeat([]byte("*"), 64)))
	}
	s.wantLists(200, "guest")
	manifest, err := lookUp(t, s.handler(), bearer+"reader")
	if err != nil || !strings.Contains(string(manifest), weights) {
		t.Errorf("%s, %v", manifest, err)
	}
}

// A client that only lists a public model costs one more question, and its other files none.
func TestListedPublicFilesNeedNoQuestion(t *testing.T) {
	s := newModelSite(t, hubtest.Repository{})
	s.want(200, http.MethodGet, "/api/models/org/m/tree/"+s.commit+"?recursive=true", "")
	s.wantFile(200, card, "")
	s.waitUntilPublic()
	before := s.Requests()
	s.wantFile(200, weights, "")
	if after := s.Requests(); after["api"] != 2 || after["resolve"] != before["resolve"] {
		t.Errorf("requests to the hub: %v, then %v", before, after)
	}
}

// waitUntilPublic waits for the answer of askVisibility, which may come after the file.
func (s modelSite) waitUntilPublic() {
	s.t.Helper()
	for limit := time.Now().Add(time.Minute); !s.handler().names.IsPublicModel(mainOfModel.Ref, s.commit); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(limit) {
			s.t.Fatal("the model is not known to be public")
		}
	}
}

// A company's hub wants a token for everything, and calls its models public all the same.
func TestPublicModelBehindALogin(t *testing.T) {
	s := newModelSite(t, hubtest.Repository{})
	s.Front = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Header.Get("Authorization") == "" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	}
	s.wantLists(200, "reader")
	s.wantFile(401, weights, "")
	s.wantFile(200, weights, "reader")
	s.wantFetchedWith(bearer + "reader")
}
