package origin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// sendPush sends one request of a push to reg.test.
func sendPush(c *Client, method, path, body string) (*http.Response, error) {
	r := Request{Ref: testRef, Method: method, Path: path, Authorization: "Basic dTpw"}
	if body != "" {
		r.Body = sized{strings.NewReader(body), int64(len(body))}
	}
	return c.Push(context.Background(), r)
}

// The first request of a push gets the token, and those with a body use it from then on. Reading
// and deleting have tokens of their own.
func TestPushTokens(t *testing.T) {
	f := newMemNetwork(t)
	var lengths []int64
	f.serve("http://auth.test", "10.0.0.2", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"token":%q}`, strings.ReplaceAll(r.URL.Query().Get("scope"), ":", "."))
	})
	f.serve("http://reg.test:5000", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		rights := map[string]string{"GET": "pull", "DELETE": "delete"}[r.Method]
		if rights == "" {
			rights = "pull,push"
		}
		if r.Header.Get("Authorization") != "Bearer repository.team/app."+rights {
			w.Header().Set("WWW-Authenticate", `Bearer realm="http://auth.test/token",service="s",scope="repository:team/app:`+rights+`"`)
			ociError(w, http.StatusUnauthorized, "UNAUTHORIZED")
			return
		}
		lengths = append(lengths, r.ContentLength)
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Location", r.URL.Path+"?got="+string(body))
		w.WriteHeader(http.StatusAccepted)
	})
	registries := []Registry{{Host: "reg.test", URL: "http://reg.test:5000/cache"}}
	resp, err := f.client(Config{Registries: registries}).Push(context.Background(), Request{
		Ref: testRef, Method: "PUT", Path: "manifests/latest", Authorization: "Basic dTpw", Body: strings.NewReader("{}"),
	})
	if err != nil || !strings.HasSuffix(resp.Header.Get("Location"), "?got={}") {
		t.Fatalf("a body in memory, without an earlier challenge: %v", err)
	}
	resp.Body.Close()
	c := f.client(Config{Registries: registries})
	for range 2 {
		for _, step := range []struct{ method, path, body, at string }{
			{"POST", "blobs/uploads/", "", "/v2/team/app/blobs/uploads/"},
			{"PATCH", "blobs/uploads/u", "data", "/v2/team/app/blobs/uploads/u"},
			{"PATCH", "/uploads/else/where", "data", "/uploads/else/where"},
			{"DELETE", "blobs/uploads/u", "", "/v2/team/app/blobs/uploads/u"},
			{"PUT", "manifests/latest", "{}", "/v2/team/app/manifests/latest"},
		} {
			resp, err := sendPush(c, step.method, step.path, step.body)
			if err != nil {
				t.Fatalf("%s %s: %v", step.method, step.path, err)
			}
			resp.Body.Close()
			if want := step.at + "?got=" + step.body; resp.Header.Get("Location") != want || lengths[len(lengths)-1] != int64(len(step.body)) {
				t.Errorf("%s: Location %s, want %s; length %d", step.method, resp.Header.Get("Location"), want, lengths[len(lengths)-1])
			}
		}
	}
}

// A request with a body is sent once: Push does not retry, answer challenges or follow redirects.
func TestPushOnce(t *testing.T) {
	f := newMemNetwork(t)
	f.serve("http://else.test", "10.0.0.2", func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") })
	asked := 0
	f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		asked++
		_, _ = io.Copy(io.Discard, r.Body)
		switch r.URL.Query().Get("_state") + r.Header.Get("Content-Type") {
		case "away":
			http.Redirect(w, r, "http://else.test/x", http.StatusTemporaryRedirect)
		case "busy":
			w.Header().Set("Retry-After", "1")
			ociError(w, http.StatusTooManyRequests, "TOOMANYREQUESTS")
		default:
			w.Header().Set("WWW-Authenticate", `Bearer realm="http://reg.test/token",service="s"`)
			ociError(w, http.StatusUnauthorized, "UNAUTHORIZED")
		}
	})
	c := f.client(plain())
	for state, want := range map[string]error{"away": nil, "busy": oci.ErrThrottled, "": oci.ErrUnauthorized} {
		asked = 0
		resp, err := c.Push(context.Background(), Request{
			Ref: testRef, Method: "PATCH", Path: "blobs/uploads/u", RawQuery: "_state=" + state, Authorization: "Basic dTpw", Body: io.LimitReader(strings.NewReader("x"), 1),
		})
		if !errors.Is(err, want) || asked != 1 {
			t.Errorf("%q: %v, asked %d times", state, err, asked)
		}
		if err == nil {
			if resp.StatusCode != http.StatusTemporaryRedirect || resp.Header.Get("Location") != "http://else.test/x" {
				t.Errorf("%q: %d %v", state, resp.StatusCode, resp.Header)
			}
			resp.Body.Close()
		}
	}
}

func TestPushRefusesPaths(t *testing.T) {
	f := newMemNetwork(t)
	f.serve("http://reg.test", "10.0.0.1", func(_ http.ResponseWriter, r *http.Request) { t.Errorf("asked for %s", r.URL) })
	c := f.client(plain())
	for _, path := range []string{"/", "/a/../b", "/a//b", "/a b", "/a?b", "/a%2fb", "../x", "/" + strings.Repeat("a", maxPath)} {
		if _, err := sendPush(c, "PATCH", path, "x"); !errors.Is(err, ErrReference) {
			t.Errorf("%.20q: %v", path, err)
		}
	}
}

// A registry may read nothing for a while, or need long for its answer. A push ends only if nothing
// happens for pushPause.
func TestPushPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		const long = pushPause - time.Minute
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			at := r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:]
			pause := func(here string, d time.Duration) {
				if at != here {
					return
				}
				select {
				case <-time.After(d):
				case <-r.Context().Done():
				}
			}
			pause("read-late", long)
			pause("unread", 2*pushPause)
			_, _ = io.Copy(io.Discard, r.Body)
			pause("answered-late", long)
			pause("unanswered", 2*pushPause)
			w.WriteHeader(http.StatusCreated)
		})
		c := f.client(plain())
		for _, row := range []struct {
			upload string
			took   time.Duration
			want   error
		}{
			{"read-late", long, nil},
			{"answered-late", long, nil},
			{"unread", pushPause, ErrTimeout},
			{"unanswered", pushPause, ErrTimeout},
		} {
			start := time.Now()
			resp, err := sendPush(c, http.MethodPatch, "blobs/uploads/"+row.upload, strings.Repeat("x", 8<<20))
			if took := time.Since(start); !errors.Is(err, row.want) || took != row.took {
				t.Errorf("%s: %v after %v, want %v after %v", row.upload, err, took, row.want, row.took)
			}
			if err == nil {
				resp.Body.Close()
			}
		}
		time.Sleep(2 * pushPause) // the server notices an abandoned connection only when it reads
		c.Close()
	})
}
