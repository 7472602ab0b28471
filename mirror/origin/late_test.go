package origin

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/oci"
)

// A registry that needs longer for the first byte than an attempt may take is asked once. Later
// attempts take the answer.
func TestSlowFirstByte(t *testing.T) {
	for _, tt := range []struct {
		name    string
		delay   time.Duration
		flushed bool // the header comes at once, and only the first byte is late
		tries   int  // attempts that it takes, one every 16 s
		asked   int32
	}{
		{"in time", 14 * time.Second, false, 1, 1},
		{"late", 17 * time.Second, false, 2, 1},
		{"header in time, first byte late", 17 * time.Second, true, 2, 1},
		{"very late", 50 * time.Second, false, 4, 3}, // more requests are sent in case the first one is lost
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				var asked atomic.Int32
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/v2/" {
						return
					}
					asked.Add(1)
					if tt.flushed {
						w.Header().Set("Content-Length", "1000")
						_ = http.NewResponseController(w).Flush()
					}
					select {
					case <-time.After(tt.delay):
						serveBlob(w, r)
					case <-r.Context().Done():
					}
				})
				c := f.client(plain())
				for try := 1; ; try++ {
					b, err := c.Blob(context.Background(), wholeBlob())
					if err == nil {
						if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, content) {
							t.Errorf("%d bytes, %v", len(got), err)
						}
						b.Close()
						if try != tt.tries || asked.Load() != tt.asked {
							t.Errorf("try %d, %d requests; want %d, %d", try, asked.Load(), tt.tries, tt.asked)
						}
						return
					}
					if !errors.Is(err, ErrTimeout) || try > tt.tries {
						t.Fatalf("try %d: %v", try, err)
					}
					time.Sleep(time.Second)
				}
			})
		})
	}
}

// A question is answered however long the registry needs, also if the answer is a refusal, as long as
// the registry answers at /v2/.
func TestVeryLateAnswer(t *testing.T) {
	for name, tt := range map[string]struct {
		silent bool
		ask    func(*Client) error
		err    error
		took   time.Duration
	}{
		"manifest": {ask: func(c *Client) error {
			resp, err := c.Do(context.Background(), Request{Ref: testRef, Path: "manifests/latest"})
			if err == nil {
				resp.Body.Close()
			}
			return err
		}, took: 5 * time.Minute},
		"refused blob":          {ask: headBlob, err: oci.ErrDenied, took: 5*time.Minute + headerTimeout/headShare},
		"blob, silent registry": {ask: headBlob, silent: true, err: ErrTimeout, took: headerTimeout/headShare + headerTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					switch wait := time.After(5 * time.Minute); {
					case tt.silent:
						<-r.Context().Done()
					case r.URL.Path != "/v2/":
						select {
						case <-wait:
							if strings.Contains(r.URL.Path, "/blobs/") {
								w.WriteHeader(http.StatusForbidden)
							}
						case <-r.Context().Done():
						}
					}
				})
				begun := time.Now()
				if err := tt.ask(f.client(plain())); !errors.Is(err, tt.err) || time.Since(begun) != tt.took {
					t.Errorf("%v after %v, want %v after %v", err, time.Since(begun), tt.err, tt.took)
				}
			})
		})
	}
}

func headBlob(c *Client) error {
	_, err := c.HeadBlob(context.Background(), wholeBlob())
	return err
}

// A registry that is slow once is not treated as one that refuses ranges.
func TestSlowRegistryHasRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		ready := time.Now().Add(17 * time.Second)
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Until(ready))
			serveBlob(w, r)
		})
		c := f.client(plain())
		r := wholeBlob()
		r.Length = 10
		b, err := c.Blob(context.Background(), r)
		if err != nil {
			t.Fatal(err)
		}
		b.Close()
		synctest.Wait()
		r.Offset = 500
		if b, err = c.Blob(context.Background(), r); err != nil {
			t.Fatal(err)
		}
		if b.Close(); !b.Ranged {
			t.Error("the registry gets no more requests for ranges")
		}
	})
}

// A request that is lost does not hold up the next one for long.
func TestLostRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		var asked atomic.Int32
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v2/" && asked.Add(1) == 1 {
				<-r.Context().Done()
				return
			}
			if r.URL.Path != "/v2/" {
				serveBlob(w, r)
			}
		})
		c := f.client(plain())
		if _, err := c.Blob(context.Background(), wholeBlob()); !errors.Is(err, ErrTimeout) {
			t.Fatal(err)
		}
		start := time.Now()
		b, err := c.Blob(context.Background(), wholeBlob())
		if err != nil {
			t.Fatal(err)
		}
		b.Close()
		if took := time.Since(start); took != headerTimeout/failoverShare {
			t.Errorf("took %s", took)
		}
	})
}

// Calls in the background end after lateTTL and when their client is closed. There are never
// more than maxLate for one registry.
func TestLateCallsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		var running atomic.Int32
		f.serve("http://reg.test", "10.0.0.1", func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v2/" {
				running.Add(1)
				defer running.Add(-1)
				<-r.Context().Done()
			}
		})
		c := f.client(Config{Registries: []Registry{{Host: "reg.test", URL: "http://reg.test"}, {Host: "other.test", URL: "http://reg.test"}}})
		registry := "reg.test"
		timeOut := func(n int) {
			for i := range n {
				r := wholeBlob()
				r.Registry, r.Length = registry, int64(i+1)
				go func() { _, _ = c.openBlobForTest(r) }()
			}
			time.Sleep(headerTimeout + time.Second)
			synctest.Wait()
		}
		timeOut(2 * maxLate)
		if n := running.Load(); n != maxLate {
			t.Errorf("%d requests go on, want %d", n, maxLate)
		}
		registry = "other.test"
		if timeOut(1); running.Load() != maxLate+1 {
			t.Error("the request to another registry does not go on")
		}
		time.Sleep(lateTTL)
		synctest.Wait()
		if n := running.Load(); n != 0 {
			t.Errorf("%d requests go on after %s", n, lateTTL)
		}
		timeOut(2)
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if n := running.Load(); n != 0 {
			t.Errorf("%d requests go on after Close", n)
		}
	})
}

// openBlobForTest sends a single request for a range, without the plain GET that may follow.
func (c *Client) openBlobForTest(r BlobRequest) (*Body, error) {
	q, err := c.blobQuery(http.MethodGet, r)
	if err != nil {
		return nil, err
	}
	q.header.Set("Range", byterange.Request(r.Offset, r.Length))
	return c.openBlob(context.Background(), q, r)
}
