package origin

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestRetries(t *testing.T) {
	type answers = []http.HandlerFunc
	status := func(code int, retryAfter string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			if retryAfter != "" {
				w.Header().Set("Retry-After", retryAfter)
			}
			ociError(w, code, "X")
		}
	}
	late := func(d time.Duration, h http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) { time.Sleep(d); h(w, r) }
	}
	cut := func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		conn.Close()
	}
	for _, tt := range []struct {
		name     string
		refuse   int // how many connections are refused first
		answers  answers
		edit     func(*Request)
		deadline time.Duration // of the caller's context
		want     error
		tries    int
		min, max time.Duration
	}{
		{name: "success", answers: answers{serveOK}, tries: 1},
		{name: "refused connection", refuse: 1, answers: answers{serveOK}, tries: 1, min: 100 * time.Millisecond, max: 300 * time.Millisecond},
		{name: "connections refused", refuse: 9, answers: answers{serveOK}, want: ErrUnreachable, min: 400 * time.Millisecond, max: 1200 * time.Millisecond},
		{name: "cut connection", answers: answers{cut, serveOK}, tries: 2, min: 100 * time.Millisecond, max: 300 * time.Millisecond},
		{name: "500", answers: answers{status(500, ""), serveOK}, tries: 2, min: 100 * time.Millisecond, max: 300 * time.Millisecond},
		{name: "503 twice", answers: answers{status(503, ""), status(502, ""), serveOK}, tries: 3, min: 400 * time.Millisecond, max: 1200 * time.Millisecond},
		{name: "503 always", answers: answers{status(503, "")}, want: ErrUnreachable, tries: 3, min: 400 * time.Millisecond, max: 1200 * time.Millisecond},
		{name: "503 with a short Retry-After", answers: answers{status(503, "10"), serveOK}, tries: 2, min: 10 * time.Second, max: 10 * time.Second},
		{name: "503 with a long Retry-After", answers: answers{status(503, "11"), serveOK}, want: ErrUnreachable, tries: 1},
		{name: "429 without Retry-After", answers: answers{status(429, ""), serveOK}, tries: 2, min: 100 * time.Millisecond, max: 300 * time.Millisecond},
		{name: "429 with a Retry-After", answers: answers{status(429, "3600"), serveOK}, tries: 2, min: 100 * time.Millisecond, max: 300 * time.Millisecond},
		{name: "429 twice with a short Retry-After", answers: answers{status(429, "1"), status(429, "1"), serveOK}, tries: 3, min: 1100 * time.Millisecond, max: 1300 * time.Millisecond},
		{name: "429 twice with a long Retry-After", answers: answers{status(429, "3600"), status(429, "3600"), serveOK}, want: oci.ErrThrottled, tries: 2, min: 100 * time.Millisecond, max: 300 * time.Millisecond},
		{name: "501", answers: answers{status(501, ""), serveOK}, want: ErrUnreachable, tries: 1},
		{name: "404", answers: answers{status(404, ""), serveOK}, want: oci.ErrNotFound, tries: 1},
		{name: "hangs", answers: answers{hang, serveOK}, tries: 2, min: resendTime, max: resendTime},
		{name: "slow failures", answers: answers{late(14*time.Second, status(500, ""))}, want: ErrUnreachable, tries: 2, min: 28 * time.Second, max: 29 * time.Second},
		{name: "caller's deadline", answers: answers{hang}, deadline: time.Second, want: context.DeadlineExceeded, tries: 1, min: time.Second, max: time.Second},
		{name: "caller's deadline while waiting", answers: answers{status(503, "2")}, deadline: time.Second, want: ErrUnreachable, tries: 1, min: time.Second, max: time.Second},
		{name: "push", answers: answers{status(500, ""), serveOK}, edit: func(r *Request) { r.Method = http.MethodPost }, want: ErrUnreachable, tries: 1},
		{name: "body", answers: answers{status(500, ""), serveOK}, edit: func(r *Request) { r.Method, r.Body = http.MethodPut, strings.NewReader("x") }, want: ErrUnreachable, tries: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				var seen atomic.Int32
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/v2/" {
						return
					}
					n := int(seen.Add(1))
					tt.answers[min(n, len(tt.answers))-1](w, r)
				})
				f.refuse["reg.test:80"] = tt.refuse
				c := f.client(plain())
				ctx := context.Background()
				if tt.deadline > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, tt.deadline)
					defer cancel()
				}
				r := Request{Ref: testRef, Path: "manifests/latest"}
				if tt.edit != nil {
					tt.edit(&r)
				}
				start := time.Now()
				resp, err := c.Do(ctx, r)
				took := time.Since(start)
				if !errors.Is(err, tt.want) {
					t.Fatalf("got %v, want %v", err, tt.want)
				}
				if err == nil {
					resp.Body.Close()
				}
				if tries := int(seen.Load()); tries != tt.tries || took < tt.min || took > tt.max {
					t.Errorf("%d tries in %s; want %d in %s to %s", tries, took, tt.tries, tt.min, tt.max)
				}
			})
		})
	}
}

func serveOK(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok")) }
