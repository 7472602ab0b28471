package origin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// dropConnection closes the connection without an answer.
func dropConnection(w http.ResponseWriter, _ *http.Request) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(err)
	}
	conn.Close()
}

// hang answers nothing until the client gives up.
func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { ociError(w, code, "X") }
}

// refusals are ways in which registries refuse a request that they do not support.
var refusals = map[string]http.HandlerFunc{
	"400": status(400), "401": status(401), "403": status(403), "404": status(404), "405": status(405), "406": status(406),
	"411": status(411), "429": status(429), "500": status(500), "501": status(501), "502": status(502), "504": status(504),
	"closed connection": dropConnection,
	"no answer":         hang,
	"redirect to storage that refuses": func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://storage.test/", http.StatusTemporaryRedirect)
	},
}

// accidents are the refusals that a busy or restarting registry may give as well. A single one
// proves nothing.
var accidents = []string{"500", "502", "504", "closed connection", "429"}

// requests lists what a server was asked, one letter for each: H for HEAD, R for a GET with a
// Range, G for a plain GET.
type requests struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *requests) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *requests) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text.Reset()
}

func (l *requests) add(r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case r.URL.Path == "/v2/": // asked whether the registry answers at all
	case r.Method == http.MethodHead:
		l.text.WriteByte('H')
	case r.Header.Get("Range") != "":
		l.text.WriteByte('R')
	default:
		l.text.WriteByte('G')
	}
}

// Harbor's proxy cache responds to the HEAD of a layer with a 404 until it has stored that layer.
func TestRefusedHeadStaysWithItsRepository(t *testing.T) {
	for name, refuse := range map[string]http.HandlerFunc{"404": status(404), "no answer": hang} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				var asked requests
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					asked.add(r)
					if r.Method == http.MethodHead && strings.Contains(r.URL.Path, "/cache/") {
						refuse(w, r)
						return
					}
					serveBlob(w, r)
				})
				c := f.client(plain())
				head := func(repositories string) {
					for repository := range strings.FieldsSeq(repositories) {
						r := wholeBlob()
						r.Repository = repository
						if _, err := c.HeadBlob(t.Context(), r); err != nil {
							t.Fatal(err)
						}
					}
				}
				head("team/app cache/app cache/app")
				asked.Reset()
				head("cache/app team/app team/other")
				if got := asked.String(); got != "GHH" {
					t.Errorf("the registry got %s", got)
				}
			})
		})
	}
}

func TestProbeNeedsNoPlainGetAfterAnOCIError(t *testing.T) {
	for _, row := range []struct {
		name       string
		status     int
		body, want string
	}{
		{"the registry lacks the blob", 404, `{"errors":[{"code":"BLOB_UNKNOWN"}]}`, "R"},
		{"the registry refuses the blob", 403, `{"errors":[{"code":"DENIED"}]}`, "R"},
		{"a proxy may refuse only ranges", 403, "Forbidden", "RG"},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				var asked requests
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					asked.add(r)
					w.Header().Set("Content-Type", "application/json")
					w.WriteHeader(row.status)
					_, _ = io.WriteString(w, row.body)
				})
				probe := wholeBlob()
				probe.Length = 1
				probe.Probe = true
				if _, err := f.client(plain()).Blob(t.Context(), probe); err == nil || asked.String() != row.want {
					t.Errorf("asked %s and got %v, want %s and an error", asked.String(), err, row.want)
				}
			})
		})
	}
}

// A registry that refuses ranges is read by plain GETs. It is not asked for ranges again for a
// while.
func TestRangeRefused(t *testing.T) {
	faults := map[string]http.HandlerFunc{
		"206 without Content-Range": raw("206 Partial Content\r\nContent-Length: 10", "0123456789"),
		"206 without a unit":        raw("206 Partial Content\r\nContent-Range: 0-9/1000\r\nContent-Length: 10", "0123456789"),
		"206 without a size":        raw("206 Partial Content\r\nContent-Range: bytes 0-9\r\nContent-Length: 10", "0123456789"),
		"206 of another range":      raw("206 Partial Content\r\nContent-Range: bytes 1-10/1000\r\nContent-Length: 10", "0123456789"),
	}
	for name, h := range refusals {
		if name != "429" { // a plain GET gets a 429 as well
			faults[name] = h
		}
	}
	for name, refuse := range faults {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				var asked requests
				f.serve("http://storage.test", "10.0.0.2", status(403))
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					asked.add(r)
					w.Header().Set("Connection", "close") // or net/http repeats a request that gets no answer
					if r.Header.Get("Range") != "" {
						refuse(w, r)
						return
					}
					serveBlob(w, r)
				})
				cfg := plain()
				cfg.attempts = 1
				c := f.client(cfg)
				start := wholeBlob()
				start.Length = 10
				later := start
				later.Offset = 500
				if slices.Contains(accidents, name) {
					if _, err := c.Blob(context.Background(), later); !errors.Is(err, ErrNoRange) {
						t.Errorf("got %v, want ErrNoRange", err)
					}
					asked.Reset()
				}
				for range 2 {
					b, err := c.Blob(context.Background(), start)
					if err != nil {
						t.Fatal(err)
					}
					got, err := io.ReadAll(b)
					if b.Close(); err != nil || string(got) != string(content) || b.Ranged {
						t.Errorf("read %d bytes, %v, ranged %v", len(got), err, b.Ranged)
					}
					if _, err := c.Blob(context.Background(), later); !errors.Is(err, ErrNoRange) {
						t.Errorf("later part: %v, want ErrNoRange", err)
					}
				}
				if asked.String() != "RGG" {
					t.Errorf("asked %s, want RGG", asked.String())
				}
				time.Sleep(plainGetTTL)
				if _, err := c.Blob(context.Background(), later); !errors.Is(err, ErrNoRange) {
					t.Errorf("later part: %v, want ErrNoRange", err)
				}
				if asked.String() != "RGGRG" {
					t.Errorf("asked %s, want RGGRG", asked.String())
				}
			})
		})
	}
}

// A registry that refuses HEAD gets a GET, and no HEAD for a while.
func TestHeadRefused(t *testing.T) {
	manifest := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Docker-Content-Digest", ourBlob.String())
		_, _ = w.Write(content)
	}
	questions := map[string]struct {
		serve http.HandlerFunc
		ask   func(*Client) error
	}{
		"blob": {serveBlob, func(c *Client) error {
			size, err := c.HeadBlob(context.Background(), wholeBlob())
			if err == nil && size != int64(len(content)) {
				return fmt.Errorf("size %d", size)
			}
			return err
		}},
		"manifest": {manifest, func(c *Client) error {
			resp, err := c.Do(context.Background(), Request{Ref: testRef, Method: http.MethodHead, Path: "manifests/v1"})
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if (len(body) > 0) != (resp.Request.Method == http.MethodGet) || resp.ContentLength != int64(len(content)) || resp.Header.Get("Docker-Content-Digest") != ourBlob.String() {
				return fmt.Errorf("%d bytes read, answer %v", len(body), resp)
			}
			return err
		}},
	}
	for what, question := range questions {
		for name, refuse := range refusals {
			t.Run(what+" "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newMemNetwork(t)
					var asked requests
					f.serve("http://storage.test", "10.0.0.2", status(403))
					f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
						asked.add(r)
						w.Header().Set("Connection", "close") // or net/http repeats a request that gets no answer
						if r.Method == http.MethodHead {
							refuse(w, r)
							return
						}
						question.serve(w, r)
					})
					cfg := plain()
					cfg.attempts = 1
					c := f.client(cfg)
					if name == "no answer" || slices.Contains(accidents, name) {
						if err := question.ask(c); err != nil {
							t.Error(err)
						}
						asked.Reset()
					}
					for _, want := range []string{"HG", "HGG"} {
						if err := question.ask(c); err != nil || asked.String() != want {
							t.Errorf("%v, asked %s, want %s", err, asked.String(), want)
						}
					}
					time.Sleep(plainGetTTL)
					if err := question.ask(c); err != nil || asked.String() != "HGGHG" {
						t.Errorf("%v, asked %s, want HGGHG", err, asked.String())
					}
				})
			})
		}
	}
}

// A client that asks before a push gets the registry's 404 at once: no GET follows.
func TestFinal404(t *testing.T) {
	f := newMemNetwork(t)
	var asked requests
	f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		asked.add(r)
		w.WriteHeader(http.StatusNotFound)
	})
	c := f.client(plain())
	r := wholeBlob()
	r.Final404 = true
	_, blobErr := c.HeadBlob(t.Context(), r)
	_, manifestErr := c.Do(t.Context(), Request{Ref: testRef, Method: http.MethodHead, Path: "manifests/v1", Final404: true})
	if !errors.Is(blobErr, oci.ErrNotFound) || !errors.Is(manifestErr, oci.ErrNotFound) || asked.String() != "HH" {
		t.Errorf("%v, %v, asked %s", blobErr, manifestErr, asked.String())
	}
}

// A registry that fails or pauses for a while still gets HEADs and requests for ranges afterwards:
// some registries count each GET.
func TestBusyRegistryIsAskedAsBefore(t *testing.T) {
	for _, tt := range []struct {
		name  string
		pause time.Duration // it answers nothing for so long
		fail  http.HandlerFunc
		asked string
	}{
		{"pause of 6 s", 6 * time.Second, nil, "H H R"},
		{"pause of 8 s", 8 * time.Second, nil, "HG H R"},
		{"pause of 14 s", 14 * time.Second, nil, "HG H R"},
		{"502", time.Second, status(502), "HG H R"},
		{"closed connection", time.Second, dropConnection, "HG H R"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				var asked requests
				ready := time.Now().Add(tt.pause)
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					asked.add(r)
					if tt.fail != nil && r.Method == http.MethodHead && time.Now().Before(ready) {
						tt.fail(w, r)
						return
					}
					if tt.fail == nil {
						time.Sleep(time.Until(ready))
					}
					serveBlob(w, r)
				})
				cfg := plain()
				cfg.attempts = 1
				c := f.client(cfg)
				var log []string
				for _, ask := range []func() error{
					func() error { _, err := c.HeadBlob(context.Background(), wholeBlob()); return err },
					func() error { _, err := c.HeadBlob(context.Background(), wholeBlob()); return err },
					func() error {
						r := wholeBlob()
						r.Length = 10
						b, err := c.Blob(context.Background(), r)
						if err == nil {
							b.Close()
						}
						return err
					},
				} {
					if err := ask(); err != nil {
						t.Error(err)
					}
					log = append(log, asked.String())
					asked.Reset()
					time.Sleep(tt.pause)
				}
				if got := strings.Join(log, " "); got != tt.asked {
					t.Errorf("asked %s, want %s", got, tt.asked)
				}
			})
		})
	}
}

// If a request for a range fails for another reason, the registry still counts as one that
// supports ranges.
func TestRangeFailsForAnotherReason(t *testing.T) {
	for _, tt := range []struct {
		name    string
		handler http.HandlerFunc
		want    error
		asked   string
	}{
		{"missing blob", status(404), oci.ErrNotFound, "RGRG"},
		{"no access", status(401), oci.ErrUnauthorized, "RGRG"},
		{"overloaded", status(503), ErrUnreachable, "RR"},
		{"limited", status(429), oci.ErrThrottled, "RR"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newMemNetwork(t)
			var asked requests
			f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
				asked.add(r)
				tt.handler(w, r)
			})
			cfg := plain()
			cfg.attempts = 1
			c := f.client(cfg)
			r := wholeBlob()
			r.Offset = 10
			for range 2 {
				if _, err := c.Blob(context.Background(), r); !errors.Is(err, tt.want) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
			}
			if asked.String() != tt.asked {
				t.Errorf("asked %s, want %s", asked.String(), tt.asked)
			}
		})
	}
}

// A registry may refuse a range or a HEAD by a 401 although the token is good.
func TestRefusedWithGoodToken(t *testing.T) {
	for _, authorization := range []string{"", basicAuth} {
		f := newMemNetwork(t)
		g := newTokenRegistry(f)
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Range") != "" || r.Method == http.MethodHead {
				r.Header.Del("Authorization")
			}
			g.registry(w, r)
		})
		r := wholeBlob()
		r.Length, r.Authorization = 10, authorization
		b, err := f.client(plain()).Blob(context.Background(), r)
		if err != nil {
			t.Fatalf("range with %q: %v", authorization, err)
		}
		b.Close()
		if _, err := f.client(plain()).HeadBlob(context.Background(), r); err != nil {
			t.Errorf("HEAD with %q: %v", authorization, err)
		}
	}
}
