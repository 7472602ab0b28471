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
	accepts  atomic.Bool
	openRoot atomic.Bool // a login succeeds without a password
	tokens   bool        // the password goes to a token server
	got      atomic.Int64
	failed   atomic.Int64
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
	if p.openRoot.Load() && (r.URL.Path == "/v2/" || r.URL.RequestURI() == "/token") {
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
		name              string
		openRoot, expired bool
		requests          string // repositories, in turn; a minute passes at "wait"
	}{
		{"a login proves them", false, false, names + "own"},
		{"an earlier request proves them", true, false, "own " + names + "other"},
		{"blobs leave a try for a name", true, false, blobs + "foreign1 own"},
		{"only one repository refuses", true, false, "foreign wait foreign wait foreign own"},
		{"expired", false, true, blobs + "a b c d"},
		{"expired, and a login would prove nothing", true, true, blobs + "a b c d"},
	} {
		for _, tokens := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, tokens %v", row.name, tokens), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					registry := &passwordCounter{tokens: tokens}
					registry.openRoot.Store(row.openRoot)
					registry.accepts.Store(!row.expired)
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
					if failed := registry.failed.Load(); row.expired && failed > maxRefusals+1 {
						t.Errorf("the expired password failed %d times", failed)
					}
					if row.expired && !errors.Is(last, ErrHeldBack) || !row.expired && last != nil {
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
