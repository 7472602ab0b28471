package origin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// harbor responds as Harbor 2.15.2 does. It has one private image, and one account. With
// cached or noReferrers, it follows Harbor's source.
type harbor struct {
	mu                    sync.Mutex // guards all fields
	disabled              bool       // the account
	noDatabase, noStorage bool
	cached                bool // cache.enabled: it knows the image's project without its database
	noReferrers           bool // as Harbor 2.1 to 2.7
	failedLogins          int
	lockedUntil           time.Time       // because somebody has sent a wrong password
	rights                map[string]bool // of each token that the current key has signed
	issued                int
}

func (h *harbor) change(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func (h *harbor) RoundTrip(r *http.Request) (*http.Response, error) {
	resp := h.respond(r)
	if resp.Header.Get("Slow") != "" {
		time.Sleep(harborLock)
	}
	return resp, nil
}

func (h *harbor) respond(r *http.Request) *http.Response {
	h.mu.Lock()
	defer h.mu.Unlock()
	w, authorization := httptest.NewRecorder(), r.Header.Get("Authorization")
	fail := func(status int, code, message string, challenge ...string) {
		w.Header()["Www-Authenticate"] = challenge
		if w.WriteHeader(status); r.Method == http.MethodGet {
			fmt.Fprintf(w, `{"errors":[{"code":%q,"message":%q}]}`, code, message)
		}
	}
	inCache := h.cached && strings.HasPrefix(r.URL.Path, "/v2/team/")
	loggedIn := authorization == basicAuth && !h.disabled && !h.noDatabase && !time.Now().Before(h.lockedUntil)
	if authorization == basicAuth && h.disabled {
		w.Header().Set("Slow", "a wrong password")
		h.failedLogins++
	}
	switch {
	case r.URL.Path == "/service/token" && !loggedIn && !r.URL.Query().Has("scope"):
		w.WriteHeader(http.StatusUnauthorized)
	case r.URL.Path == "/service/token":
		h.issued++
		h.rights[fmt.Sprint("Bearer ", h.issued)] = loggedIn
		fmt.Fprintf(w, `{"token":"%d","expires_in":1800}`, h.issued)
	case h.noReferrers && strings.Contains(r.URL.Path, "/referrers/"):
		fail(401, "UNAUTHORIZED", "un-recognized request: GET "+r.URL.Path, "")
	case authorization == "":
		fail(401, "UNAUTHORIZED", "unauthorized", `Bearer realm="https://reg.test/service/token",service="harbor-registry"`)
	case h.noDatabase && r.URL.Path != "/v2/" && !inCache:
		fail(401, "UNAUTHORIZED", "failed to connect to `user=postgres database=registry`", "")
	case !h.rights[authorization]:
		fail(401, "UNAUTHORIZED", "unauthorized to access repository", `Basic realm="harbor"`)
	case strings.HasSuffix(r.URL.Path, "/deleted"):
		fail(404, "NOT_FOUND", "artifact not found")
	case h.noStorage:
		fail(404, "MANIFEST_UNKNOWN", "manifest unknown")
	}
	return w.Result()
}

// withHarbor runs a test with a client whose pull from Harbor has just worked.
func withHarbor(t *testing.T, registry Registry, test func(*testing.T, *harbor, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		h := &harbor{rights: map[string]bool{}}
		registry.Host = "reg.test"
		c, _ := New(Config{Transport: h, Registries: []Registry{registry}})
		defer c.Close()
		_, err := c.Authorization(t.Context(), registry.Host)
		if err = cmp.Or(err, headTag(t.Context(), c, "v1", nil)); err != nil {
			t.Fatal(err)
		}
		test(t, h, c)
	})
}

func headTag(ctx context.Context, c *Client, tag string, d *Decision) error {
	resp, err := c.Do(ctx, Request{Ref: testRef, Method: http.MethodHead, Path: "manifests/" + tag, Authorization: basicAuth, Final404: true, Decision: d})
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func TestPermissionHasTheDateOfItsToken(t *testing.T) {
	withHarbor(t, Registry{}, func(t *testing.T, h *harbor, c *Client) {
		issued := time.Now()
		h.change(func() { h.disabled = true })
		time.Sleep(time.Minute)
		old := Decision{TokenSince: issued}
		if err := headTag(t.Context(), c, "v1", &old); err != nil || !old.TokenDate.Equal(issued) {
			t.Errorf("the cached token got %v, with the date %v", err, old.TokenDate)
		}
		err := headTag(t.Context(), c, "v1", &Decision{TokenSince: issued.Add(time.Second)})
		if !errors.Is(err, ErrPasswordUnchecked) || h.issued != 2 {
			t.Errorf("%d new tokens got %v", h.issued-1, err)
		}
		if got := c.TestLogin(t.Context(), "reg.test", basicAuth); got != LoginWrong {
			t.Errorf("the password counts as %q", got)
		}
	})
}

func TestAnotherClientsTypoDoesNotMakeAPasswordWrong(t *testing.T) {
	withHarbor(t, Registry{}, func(t *testing.T, h *harbor, c *Client) {
		h.change(func() { h.lockedUntil = time.Now().Add(harborLock) })
		if got := c.TestLogin(t.Context(), "reg.test", basicAuth); got != LoginAccepted {
			t.Errorf("the password counts as %q", got)
		}
		h.change(func() { h.lockedUntil = time.Now().Add(harborLock) })
		if err := headTag(t.Context(), c, "v1", &Decision{TokenSince: time.Now()}); err != nil {
			t.Errorf("the renewal of a token: %v", err)
		}
	})
}

func TestNewSigningKeyCostsOneToken(t *testing.T) {
	withHarbor(t, Registry{}, func(t *testing.T, h *harbor, c *Client) {
		h.change(func() { clear(h.rights) })
		err := errors.Join(headTag(t.Context(), c, "v1", nil), headTag(t.Context(), c, "v1", nil))
		if err != nil || h.issued != 2 {
			t.Errorf("%d tokens: %v", h.issued, err)
		}
	})
}

func TestHarborWithoutDatabaseIsDown(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	user, password, _ := (&http.Request{Header: http.Header{"Authorization": {basicAuth}}}).BasicAuth()
	if err := os.WriteFile(file, []byte(user+":"+password), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, registry := range map[string]Registry{"client": {}, "operator": {Credentials: file}} {
		t.Run(name, func(t *testing.T) {
			withHarbor(t, registry, func(t *testing.T, h *harbor, c *Client) {
				time.Sleep(time.Minute)
				h.change(func() { h.noDatabase = true })
				if err := headTag(t.Context(), c, "v1", nil); !errors.Is(err, ErrUnreachable) || !oci.IsOutage(err) {
					t.Errorf("without the database: %v", err)
				}
				if got := c.TestLogin(t.Context(), "reg.test", basicAuth); got != LoginUnknown {
					t.Errorf("the password counts as %s", got)
				}
				h.change(func() { h.noDatabase = false })
				if err := headTag(t.Context(), c, "v1", nil); err != nil {
					t.Errorf("just after the outage: %v", err)
				}
			})
		})
	}
}

func TestHarborWithCacheAndWithoutDatabaseIsDown(t *testing.T) {
	for name, registry := range map[string]Registry{"whole registry": {}, "one project": {URL: "https://reg.test/v2/team"}} {
		t.Run(name, func(t *testing.T) {
			withHarbor(t, registry, func(t *testing.T, h *harbor, c *Client) {
				c.WatchRefusals(func(_ context.Context, no Refusal) { t.Errorf("the watcher got %v", no.Err) })
				time.Sleep(time.Hour)
				h.change(func() { h.cached, h.noDatabase = true, true })
				if err := headTag(t.Context(), c, "v1", nil); !errors.Is(err, ErrUnreachable) || !oci.IsOutage(err) {
					t.Errorf("a tag: %v", err)
				}
				if err := pull(c, basicAuth); !oci.IsOutage(err) {
					t.Errorf("a blob: %v", err)
				}
				if got := c.TestLogin(t.Context(), "reg.test", basicAuth); got != LoginUnknown {
					t.Errorf("the password counts as %s", got)
				}
				h.change(func() { h.noDatabase = false })
				if err := headTag(t.Context(), c, "v1", nil); err != nil {
					t.Errorf("just after the outage: %v", err)
				}
			})
		})
	}
}

func TestHarborWithCacheRefusesAWrongPasswordAfterOneLogin(t *testing.T) {
	withHarbor(t, Registry{}, func(t *testing.T, h *harbor, c *Client) {
		time.Sleep(time.Hour)
		h.change(func() { h.cached, h.disabled = true, true })
		if err := headTag(t.Context(), c, "v1", nil); !errors.Is(err, oci.ErrUnauthorized) || h.failedLogins != 1 {
			t.Errorf("%v after %d failed logins", err, h.failedLogins)
		}
	})
}

func TestHarborWithoutReferrersIsUpAndRefusesNoToken(t *testing.T) {
	withHarbor(t, Registry{}, func(t *testing.T, h *harbor, c *Client) {
		h.change(func() { h.noReferrers = true })
		_, err := c.Do(t.Context(), Request{Ref: testRef, Path: "referrers/" + wholeBlob().Digest.String(), Authorization: basicAuth})
		if err == nil || oci.IsOutage(err) || errors.Is(err, ErrPasswordUnchecked) {
			t.Errorf("the referrers: %v", err)
		}
		if err := headTag(t.Context(), c, "v1", nil); err != nil || h.issued != 1 {
			t.Errorf("the tag got %v, after %d tokens", err, h.issued)
		}
	})
}

func TestHarborWithoutStorageIsDown(t *testing.T) {
	withHarbor(t, Registry{}, func(t *testing.T, h *harbor, c *Client) {
		h.change(func() { h.noStorage = true })
		if err := headTag(t.Context(), c, "v1", nil); !errors.Is(err, ErrUnreachable) {
			t.Errorf("a tag in the database: %v", err)
		}
		if err := headTag(t.Context(), c, "deleted", nil); !oci.IsGone(err) {
			t.Errorf("a deleted tag: %v", err)
		}
	})
}

func TestWatcherGetsTheRefusalsThatNoCallerRecords(t *testing.T) {
	withHarbor(t, Registry{}, func(t *testing.T, h *harbor, c *Client) {
		var got []Refusal
		c.WatchRefusals(func(_ context.Context, no Refusal) {
			no.Err = nil
			got = append(got, no)
		})
		_ = headTag(t.Context(), c, "deleted", nil)
		h.change(func() { h.disabled, h.rights = true, map[string]bool{} })
		_ = headTag(t.Context(), c, "recorded", new(Decision))
		_ = headTag(t.Context(), c, "v1", nil)
		_ = pull(c, "")
		want := []Refusal{
			{Ref: testRef, Reference: "v1", Authorization: basicAuth},
			{Ref: testRef, Reference: wholeBlob().Digest.String(), Subject: OfBlob},
		}
		if !slices.Equal(got, want) {
			t.Errorf("the watcher got %#v", got)
		}
	})
}

func TestWatcherHearsThatDoctorHasFoundAWrongPassword(t *testing.T) {
	withHarbor(t, Registry{}, func(t *testing.T, h *harbor, c *Client) {
		var got []Refusal
		c.WatchRefusals(func(_ context.Context, no Refusal) { got = append(got, no) })
		h.change(func() { h.disabled = true })
		result, _ := c.CheckLogin(t.Context(), Request{Ref: testRef, Path: "manifests/deleted", Authorization: basicAuth})
		want := []Refusal{{Ref: oci.Ref{Registry: testRef.Registry}, Subject: OfPassword, Authorization: basicAuth}}
		if result != LoginWrong || !slices.Equal(got, want) {
			t.Errorf("the password is %q, and the watcher got %#v", result, got)
		}
	})
}
