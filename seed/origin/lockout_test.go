package origin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// passwordCounter is a registry that wants a password, and counts how often it gets one.
type passwordCounter struct {
	accepts  atomic.Bool
	openRoot atomic.Bool // /v2/ is for everybody
	got      atomic.Int64
}

func (p *passwordCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	sent := r.Header.Get("Authorization") != ""
	if time.Sleep(10 * time.Millisecond); sent {
		p.got.Add(1)
	}
	if p.openRoot.Load() && r.URL.Path == "/v2/" {
		return w.Result(), nil
	}
	if !sent || !p.accepts.Load() || strings.Contains(r.URL.Path, "foreign") {
		w.WriteHeader(http.StatusUnauthorized)
	}
	return w.Result(), nil
}

func TestRefusedCredentialsOfTheOperatorAreHeldBack(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("seed:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		registry := new(passwordCounter)
		c, _ := New(Config{Transport: registry, Registries: []Registry{{Host: "h.example", Credentials: file}}})
		defer c.Close()
		header, _ := c.Authorization(t.Context(), "h.example")
		check := func(ctx context.Context, what, repositories string, want int64) {
			var all sync.WaitGroup
			for name := range strings.FieldsSeq(repositories) {
				all.Go(func() {
					if resp, err := c.Do(ctx, Request{Ref: oci.Ref{Registry: "h.example", Repository: name}, Path: "tags/list", Authorization: header}); err == nil {
						resp.Body.Close()
					}
				})
			}
			if all.Wait(); registry.got.Load() != want {
				t.Errorf("%s: the password was sent %d times, want %d", what, registry.got.Load(), want)
			}
			registry.got.Store(0)
		}
		const many = "a b c d e f g h"
		check(t.Context(), "expired", many, maxRefusals)
		time.Sleep(firstLockout)
		check(t.Context(), "a minute later", many, 1)
		check(WithUserAgent(t.Context(), ""), "a client has the same password", "a", 1)
		registry.accepts.Store(true)
		c.RetryCredentials("h.example")
		check(t.Context(), "mended", many, 8)
		time.Sleep(provenFor)
		check(t.Context(), "one repository is not for this account", "foreign foreign foreign foreign", 1)
		check(t.Context(), "nor is a second", "foreign2", 1)
		check(t.Context(), "a login comes before the third", "foreign3", 2)
		check(t.Context(), "the others still are", many, 8)
		registry.openRoot.Store(true)
		for range maxRefusals {
			time.Sleep(firstLockout)
			check(t.Context(), "one repository, and a login would prove nothing", "foreign4", 1)
		}
		check(t.Context(), "only that one waits", many, 8)
		registry.accepts.Store(false)
		time.Sleep(provenFor)
		check(t.Context(), "expired, and a login would prove nothing", many, maxRefusals)
	})
}
