package origin

import (
	"context"
	"errors"
	"fmt"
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
	accepts    atomic.Bool
	openRoot   atomic.Bool // a login succeeds without a password
	strictRoot bool        // but not with a wrong one
	tokens     bool        // the password goes to a token server
	got        atomic.Int64
	failed     atomic.Int64
}

func (p *passwordCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if p.tokens && r.URL.Path != "/token" {
		if r.Header.Get("Authorization") != "Bearer good" {
			w.Header().Set("WWW-Authenticate", `Bearer realm="https://h.example/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		}
		return w.Result(), nil
	}
	sent := r.Header.Get("Authorization") != ""
	if time.Sleep(10 * time.Millisecond); sent {
		p.got.Add(1)
	}
	isLogin := r.URL.Path == "/v2/" || r.URL.RequestURI() == "/token"
	if isLogin && p.openRoot.Load() && !(sent && p.strictRoot) {
		return w.Result(), nil
	}
	if !sent || !p.accepts.Load() || strings.Contains(r.URL.RequestURI(), "foreign") {
		if sent {
			p.failed.Add(1)
		}
		w.WriteHeader(http.StatusUnauthorized)
	}
	_, _ = w.WriteString(`{"token":"good"}`)
	return w.Result(), nil
}

func TestRefusedCredentialsOfTheOperatorArePaused(t *testing.T) {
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
		check(t.Context(), "expired", many, 2)
		time.Sleep(firstLockout)
		check(t.Context(), "a minute later", many, 1)
		check(WithUserAgent(t.Context(), ""), "a client has the same password", "a", 1)
		registry.accepts.Store(true)
		c.RetryCredentials("h.example")
		check(t.Context(), "mended, as a test shows", many, 1+8)
		time.Sleep(provenFor)
		check(t.Context(), "one repository is not for this account", "foreign foreign foreign foreign", 2)
		check(t.Context(), "nor is a second, and a login follows again", "foreign2", 2)
		check(t.Context(), "nor is a third", "foreign3", 2)
		check(t.Context(), "the others still are", many, 8)
		registry.openRoot.Store(true)
		check(t.Context(), "refusals that arrive together", "foreign4 foreign5 foreign6 foreign7", 4+1)
		check(t.Context(), "an earlier request has proved the password", many, 8)
		registry.accepts.Store(false)
		time.Sleep(provenFor)
		check(t.Context(), "expired, and a login would prove nothing", "i j k l m n", 2)
	})
}

func TestForeignRepositoriesDoNotPauseValidCredentials(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("seed:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	const blobs, names = "blob:foreign1 blob:foreign2 blob:foreign3 blob:foreign4 blob:foreign5 ", "foreign1 foreign2 foreign3 foreign4 foreign5 "
	for _, row := range []struct {
		name                 string
		openRoot, strictRoot bool
		failures             int64  // of the password if it has expired, else 0
		requests             string // repositories, in turn; a minute passes at "wait"
	}{
		{"a login proves them", false, false, 0, names + "own"},
		{"an earlier request proves them", true, false, 0, "own " + names + "other"},
		{"refused blobs hold up no name", true, false, 0, blobs + "foreign1 own"},
		{"refused names hold up no other", true, false, 0, blobs + names + "own"},
		{"only one repository refuses", true, false, 0, "foreign wait foreign wait foreign own"},
		{"expired", false, false, 2, blobs + "a b c d"},
		{"expired, and a login needs no password", true, true, 2, blobs + "a b c d"},
		// Each repository that the operator has chosen gets one try.
		{"expired, and a login would prove nothing", true, false, maxRefusals + 4, blobs + "a b c d a b c d blob:e"},
	} {
		for _, tokens := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, tokens %v", row.name, tokens), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					registry, expired := &passwordCounter{tokens: tokens, strictRoot: row.strictRoot}, row.failures > 0
					registry.openRoot.Store(row.openRoot)
					registry.accepts.Store(!expired)
					c, _ := New(Config{Transport: registry, Registries: []Registry{{Host: "h.example", Credentials: file}}})
					defer c.Close()
					var last error
					for request := range strings.FieldsSeq(row.requests) {
						if request == "wait" {
							time.Sleep(firstLockout)
						} else {
							last = requestAsOperator(t.Context(), c, request)
						}
					}
					if failed := registry.failed.Load(); expired && failed != row.failures {
						t.Errorf("the expired password failed %d times", failed)
					}
					if expired && !errors.Is(last, ErrLoginPaused) || !expired && last != nil {
						t.Errorf("the last request ended with %v", last)
					}
				})
			})
		}
	}
}

// requestAsOperator requests a tag of "REPOSITORY", or a blob of "blob:REPOSITORY".
func requestAsOperator(ctx context.Context, c *Client, request string) error {
	header, _ := c.Authorization(ctx, "h.example")
	repository, blob := strings.CutPrefix(request, "blob:")
	ref := oci.Ref{Registry: "h.example", Repository: repository}
	if blob {
		_, err := c.HeadBlob(ctx, BlobRequest{Ref: ref, Digest: wholeBlob().Digest, Authorization: header})
		return err
	}
	resp, err := c.Do(ctx, Request{Ref: ref, Path: "manifests/v1", Authorization: header})
	if err != nil {
		return err
	}
	return resp.Body.Close()
}
