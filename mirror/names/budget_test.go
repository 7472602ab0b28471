package names

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
)

// spendAll returns how many checks with some result the budget allows now.
func spendAll(b *budgets, a account, p priority, result error) (sent int) {
	for !errors.Is(b.spend(a, p, func() error { return result }), errNoBudget) {
		sent++
	}
	return sent
}

func TestBudget(t *testing.T) {
	stranger, operator := account{"r.example", true}, account{"r.example", false}
	limit := &origin.Error{Status: http.StatusTooManyRequests, RetryAfter: 10 * time.Minute}
	synctest.Test(t, func(t *testing.T) {
		b := newBudgets()
		for _, step := range []struct {
			name   string
			pause  time.Duration
			by     account
			class  priority
			result error
			want   int
		}{
			{"old names", 0, stranger, routine, nil, 64},
			{"they leave room for news", 0, operator, timely, nil, 16},
			{"and for refusals", 0, stranger, urgent, nil, 16},
			{"another registry", 0, account{"other.example", true}, urgent, nil, 96},
			{"a minute later", time.Minute, stranger, urgent, nil, 20},
			{"a 429", time.Hour, stranger, urgent, limit, 1},
			{"credentials have their own limit", 0, operator, routine, nil, 63},
			{"it stops earned checks too", 0, stranger, earned, limit, 0},
			{"one of them is a trial", time.Minute, stranger, earned, limit, 1},
			{"within Retry-After", 9 * time.Minute, stranger, timely, nil, 0},
			{"after it", time.Minute, stranger, timely, nil, 80},
		} {
			time.Sleep(step.pause)
			if got := spendAll(b, step.by, step.class, step.result); got != step.want {
				t.Errorf("%s: %d checks, want %d", step.name, got, step.want)
			}
		}
	})
}
