package origin

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/retryafter"
)

// After two 429s in a row, a registry gets no more such requests for as long as it asked for. Requests
// under another limit are still sent.
func TestLimitedRequestsAreNotSent(t *testing.T) {
	for retryAfter, left := range map[string]time.Duration{"30": 30 * time.Second, "3600": maxLimit} {
		synctest.Test(t, func(t *testing.T) {
			f := newMemNetwork(t)
			asked := map[string]int{}
			f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
				asked[r.Method+r.URL.Path+r.Header.Get("Authorization")]++
				w.Header().Set("Retry-After", retryAfter)
				if r.Method == "GET" && strings.HasPrefix(r.URL.Path, "/v2/team/app/manifests/") && r.Header.Get("Authorization") == "" {
					ociError(w, http.StatusTooManyRequests, "TOOMANYREQUESTS")
				}
			})
			cfg := plain()
			cfg.attempts = 1 // do not wait until the time is over
			c := f.client(cfg)
			defer c.Close()
			ask := func(repository, method, path, auth string) error {
				resp, err := c.Do(t.Context(), Request{Ref: oci.Ref{Registry: testRef.Registry, Repository: repository}, Method: method, Path: path, Authorization: auth})
				if err == nil {
					resp.Body.Close()
				}
				return err
			}
			for i := range 20 {
				if i == 1 {
					time.Sleep(backoff) // as before a second attempt
				}
				err := ask("team/app", "GET", fmt.Sprint("manifests/v", i), "")
				var e *Error
				if !errors.Is(err, oci.ErrThrottled) || !errors.As(err, &e) || len(e.Codes) != 1 {
					t.Fatalf("%v", err)
				}
				if asked := retryafter.Of(http.Header{"Retry-After": {retryAfter}}); e.RetryAfter <= 0 || e.RetryAfter > asked {
					t.Fatalf("Retry-After is %v, although the registry has asked for %v", e.RetryAfter, asked)
				}
			}
			for _, row := range [][4]string{
				{"team/app", "HEAD", "manifests/v0", ""},
				{"team/app", "GET", "tags/list", ""},
				{"team/app", "GET", "manifests/v0", "Bearer mine"},
				{"team/other", "GET", "manifests/v0", ""},
			} {
				if err := ask(row[0], row[1], row[2], row[3]); err != nil {
					t.Errorf("%v: %v", row, err)
				}
			}
			time.Sleep(left - time.Millisecond)
			_ = ask("team/app", "GET", "manifests/v2", "")
			if len(asked) != 6 {
				t.Errorf("Retry-After %q: asked %v", retryAfter, asked)
			}
			time.Sleep(time.Millisecond)
			_ = ask("team/app", "GET", "manifests/v2", "")
			if len(asked) != 7 {
				t.Errorf("Retry-After %q: no request after the time was over", retryAfter)
			}
		})
	}
}

// A registry that answers a single request with a 429 fails no request, whatever it says about the
// time to wait, and whether its token server, a manifest or a blob is concerned.
func TestSingle429FailsNothing(t *testing.T) {
	for _, where := range []string{"/token", "/manifests/", "/blobs/"} {
		for _, method := range []string{"GET", "HEAD"} {
			for _, after := range []string{"", "0", "1", "60", "0.5", "880.092µs", "past date", "next second"} {
				t.Run(method+" "+where+" "+after, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						testSingle429(t, method, where, after)
					})
				})
			}
		}
	}
}

// A registry that refuses some of many requests at once, as a limit for bursts does, gets them again. That
// they were refused together proves no longer limit.
func TestBurstLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		var running atomic.Int32
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			defer running.Add(-1)
			if running.Add(1) > 4 {
				w.Header().Set("Retry-After", "60")
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			time.Sleep(10 * time.Millisecond)
			serveBlob(w, r)
		})
		c := f.client(plain())
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				b, err := c.Blob(t.Context(), wholeBlob())
				if err != nil {
					t.Error(err)
					return
				}
				b.Close()
			})
		}
		wg.Wait()
	})
}

// Requests beyond a registry's limit take the places of those that end, without waiting for
// Retry-After. Later ones line up without being refused.
func TestDownloadsTakeTurnsAtParallelLimit(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusInternalServerError} {
		t.Run(http.StatusText(status), func(t *testing.T) { testParallelLimit(t, status) })
	}
}

func testParallelLimit(t *testing.T, status int) {
	const places, downloadTime = 3, 900 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		var running, refused atomic.Int32
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			if running.Add(1) > places {
				running.Add(-1)
				refused.Add(1)
				w.Header().Set("Retry-After", "60")
				w.WriteHeader(status)
				return
			}
			time.Sleep(downloadTime)
			running.Add(-1)
			serveBlob(w, r)
		})
		c := f.client(plain())
		defer c.Close()
		if c.LimitsBlobs(testRef.Registry) {
			t.Error("limited before the first request")
		}
		var wg sync.WaitGroup
		begun := time.Now()
		for range 2 * places {
			wg.Go(func() {
				b, err := c.Blob(t.Context(), wholeBlob())
				if err != nil {
					t.Error(err)
					return
				}
				b.Close()
			})
			synctest.Wait()
		}
		wg.Wait()
		// The first refused request is repeated after a moment. The later ones line up behind it.
		if took := time.Since(begun); took != 2*downloadTime || refused.Load() != 2 || !c.LimitsBlobs(testRef.Registry) {
			t.Errorf("%d refusals in %v, limited: %v", refused.Load(), took, c.LimitsBlobs(testRef.Registry))
		}
		if time.Sleep(maxLimit); c.LimitsBlobs(testRef.Registry) || len(c.limits.downloads.queues) > 0 {
			t.Error("the limit is not forgotten")
		}
	})
}

// A registry that refuses all downloads gets none of them more often because others are under way.
func TestRefusedDownloadsFreeNoPlace(t *testing.T) {
	const downloads = 12
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		var refused atomic.Int32
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Duration(refused.Add(1)) * time.Millisecond)
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(http.StatusTooManyRequests)
		})
		cfg := plain()
		cfg.attempts = 1
		c := f.client(cfg)
		defer c.Close()
		var wg sync.WaitGroup
		for range downloads {
			wg.Go(func() {
				if _, err := c.Blob(t.Context(), wholeBlob()); !errors.Is(err, oci.ErrThrottled) {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		wg.Wait()
		if refused.Load() != downloads || len(c.limits.downloads.queues) > 0 {
			t.Errorf("%d requests, %d queues are left", refused.Load(), len(c.limits.downloads.queues))
		}
	})
}

// A download that is refused beside a long one is repeated ever less often.
func TestRefusedDownloadBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		var requests atomic.Int32
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) == 1 {
				serveBlob(w, r)
				return
			}
			w.WriteHeader(http.StatusTooManyRequests)
		})
		c := f.client(plain())
		defer c.Close()
		long, err := c.Blob(t.Context(), wholeBlob())
		if err != nil {
			t.Fatal(err)
		}
		defer long.Close()
		if _, err := c.Blob(t.Context(), wholeBlob()); !errors.Is(err, oci.ErrThrottled) {
			t.Error(err)
		}
		// The first refusal, and one more after each pause of 0.2, 2, 4 and 8 s. Then the patience ends.
		if refused := requests.Load() - 1; refused != 5 {
			t.Errorf("%d refusals", refused)
		}
	})
}

func testSingle429(t *testing.T, method, where, after string) {
	f := newMemNetwork(t)
	seen := 0
	f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, where) && (where == "/token" || r.Method == method) {
			if seen++; seen == 3 {
				switch after {
				case "past date":
					after = time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat)
				case "next second":
					after = time.Now().Add(time.Second).UTC().Format(http.TimeFormat)
				}
				w.Header().Set("Retry-After", after)
				ociError(w, http.StatusTooManyRequests, "TOOMANYREQUESTS")
				return
			}
		}
		switch {
		case r.URL.Path == "/token":
			_, _ = w.Write([]byte(`{"token":"t"}`))
		case r.Header.Get("Authorization") == "":
			w.Header().Set("WWW-Authenticate", `Bearer realm="http://reg.test/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
		}
	})
	c := f.client(plain())
	defer c.Close()
	for i := range 12 {
		begun := time.Now()
		ref := oci.Ref{Registry: testRef.Registry, Repository: fmt.Sprint("team/app", i)}
		resp, err := c.Do(t.Context(), Request{Ref: ref, Method: method, Path: "manifests/v1"})
		if err == nil {
			resp.Body.Close()
			r := wholeBlob()
			r.Ref = ref
			if method == "HEAD" {
				_, err = c.HeadBlob(t.Context(), r)
			} else if b, openErr := c.Blob(t.Context(), r); openErr == nil {
				b.Close()
			} else {
				err = openErr
			}
		}
		if took := time.Since(begun); err != nil || took > 2*time.Second {
			t.Errorf("image %d after %v: %v", i, took, err)
		}
	}
}
