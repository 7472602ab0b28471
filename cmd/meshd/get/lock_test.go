package get

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
)

func TestJobWaitsForOtherProcess(t *testing.T) {
	sum := digest.FromString("right").String()
	for _, row := range []struct {
		name, written, digest string
		end                   func(*part) error
		requests              int
	}{
		{"that writes the same digest", "right", sum, (*part).finish, 0},
		{"that writes another digest", "wrong", sum, (*part).finish, 1},
		{"that writes an unknown file", "wrong", "", (*part).finish, 1},
		{"that fails", "ri", sum, (*part).drop, 1},
		{"that is killed", "ri", sum, func(p *part) error { return p.f.Close() }, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			j, s := newJob(t, gives([]byte("right"), "v1", 0))
			other, err := openPart(j.Target)
			must(t, err)
			_, err = other.Write([]byte(row.written))
			must(t, err)
			j.Digest, j.Note = row.digest, func(string) { must(t, row.end(other)) }
			must(t, j.Run(t.Context()))
			if got, _ := os.ReadFile(j.Target); string(got) != "right" || len(s.asks) != row.requests || j.files(t) != "out" {
				t.Errorf("got %q with %d requests, left %q", got, len(s.asks), j.files(t))
			}
		})
	}
}

func TestTimeoutEndsWaitForOtherProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, _ := newJob(t)
		other, err := openPart(j.Target)
		must(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := j.Run(ctx); code(err) != ExitTimeout {
			t.Error(err)
		}
		must(t, other.finish())
	})
}
