package access

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// TestRepositories: an earlier answer serves only clients that the source has allowed the repository, and
// longer while the source does not answer.
func TestRepositories(t *testing.T) {
	away, refusal := errors.New("connection refused"), status(403)
	for name, c := range map[string]struct {
		allowed, asks string // credentials
		age           time.Duration
		source        error
		want          string // "": an error
	}{
		"public, anonymous":              {"", "", 4 * time.Minute, nil, "old"},
		"public, with credentials":       {"", bad, 4 * time.Minute, nil, "old"},
		"public, long ago":               {"", "", 6 * time.Minute, nil, "new"},
		"private":                        {good, good, 50 * time.Second, nil, "old"},
		"private, long ago":              {good, good, 2 * time.Minute, nil, "new"},
		"private, no longer":             {good, good, 2 * time.Minute, refusal, ""},
		"private, other credentials":     {good, bad, time.Second, refusal, ""},
		"private, anonymous":             {good, "", time.Second, refusal, ""},
		"outage, public":                 {"", bad, 6 * 24 * time.Hour, away, "old"},
		"outage, public, long ago":       {"", "", 8 * 24 * time.Hour, away, ""},
		"outage, private":                {good, good, 23 * time.Hour, away, "old"},
		"outage, private, long ago":      {good, good, 25 * time.Hour, away, ""},
		"outage, private, other":         {good, bad, time.Hour, away, ""},
		"outage, private, anonymous":     {good, "", time.Hour, away, ""},
		"too many requests, then public": {"", "", time.Hour, status(429), "old"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := NewRepositories(usual, 0)
				defer r.Close()
				ref := oci.Ref{Registry: "h.example", Repository: "models/org/m"}
				r.Allow(ref, c.allowed, time.Now())
				time.Sleep(c.age)
				got, err := Answer(t.Context(), r, Question{Ref: ref, Authorization: c.asks}, func(bool, bool) (string, bool) {
					return "old", true
				}, func(context.Context) (string, error) { return "new", c.source }, func(context.Context, time.Duration) {})
				if (err == nil) != (c.want != "") || err == nil && got != c.want {
					t.Errorf("%q, %v", got, err)
				}
			})
		})
	}
}

// TestSlowRepository: a client whose question only the source can answer gets the answer as soon as it comes,
// and does not wait for other nodes.
func TestSlowRepository(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRepositories(usual, 0)
		defer r.Close()
		start := time.Now()
		got, err := Answer(t.Context(), r, Question{}, func(bool, bool) (string, bool) { return "", false }, func(ctx context.Context) (string, error) {
			return Ask(ctx, r, oci.Ref{}, "", "what is main?", func(context.Context) (string, error) {
				time.Sleep(7 * time.Second)
				return "new", nil
			})
		}, func(context.Context, time.Duration) { time.Sleep(5 * time.Second) })
		if took := time.Since(start); got != "new" || err != nil || took != 7*time.Second {
			t.Errorf("%q, %v after %v", got, err, took)
		}
	})
}

// TestRepositoryQuestionIsShared: clients with the same question and credentials at the same time cost the
// source one request.
func TestRepositoryQuestionIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRepositories(usual, 0)
		defer r.Close()
		asked := map[string]int{}
		var mu sync.Mutex
		var clients sync.WaitGroup
		for _, auth := range []string{"", good, "", good, ""} {
			clients.Go(func() {
				got, err := Ask(t.Context(), r, oci.Ref{}, auth, "what is main?", func(context.Context) (string, error) {
					time.Sleep(time.Second)
					mu.Lock()
					defer mu.Unlock()
					asked[auth]++
					return auth, nil
				})
				if got != auth || err != nil {
					t.Errorf("%q for %q, %v", got, auth, err)
				}
			})
		}
		clients.Wait()
		if asked[""] != 1 || asked[good] != 1 {
			t.Errorf("questions: %v", asked)
		}
	})
}
