package doctor

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

func TestWhenASeedCannotRead(t *testing.T) {
	status := func(code int) error { return &origin.Error{Status: code} }
	thrice := func(err error) []error { return []error{err, err, err} }
	down := &origin.Error{Err: origin.ErrUnreachable}
	for _, row := range []struct {
		name  string
		login string
		reads []error
		heads []error // the last one repeats
		after time.Duration
		want  string
	}{
		{"a hiccup", "", thrice(down), []error{nil}, time.Minute, ""},
		{"cut off", "", []error{down}, []error{down}, time.Minute, noAnswer},
		{"cut off, and no pull for hours", "", []error{down}, []error{down}, recheckFor / 2, noAnswer},
		{"the registry is used no more", "", []error{down}, []error{down}, recheckFor + time.Minute, ""},
		{"repaired", "", []error{down}, []error{down, down, nil}, time.Minute, ""},
		{"a read succeeds", "", []error{down, nil}, []error{down}, time.Minute, ""},
		{"its address is blocked", "", []error{status(403)}, []error{status(403)}, time.Minute, "status 403"},
		{"only GET fails", "", thrice(status(429)), []error{nil}, time.Minute, "status 429"},
		{"only GET failed, long ago", "", thrice(status(429)), []error{nil}, 2 * failuresCountFor, ""},
		{"its login is wrong", "Basic x", thrice(status(401)), []error{status(401)}, time.Minute, "status 401"},
		{"a hiccup with a private blob", "Basic x", []error{down}, []error{status(403)}, time.Minute, ""},
		{"no such blob", "", thrice(status(404)), []error{status(404)}, time.Minute, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				heads := row.heads
				r := NewReads(func(_ context.Context, q origin.BlobRequest) (_ int64, err error) {
					if q.Authorization != "" {
						t.Error("credentials were kept")
					}
					if err = heads[0]; len(heads) > 1 {
						heads = heads[1:]
					}
					return 0, err
				})
				for _, err := range row.reads {
					r.Note(t.Context(), origin.BlobRequest{Ref: oci.Ref{Registry: "r.test"}, Authorization: row.login}, time.Now(), err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), row.after)
				defer cancel()
				_ = r.Run(ctx)
				if got := strings.TrimPrefix(strings.Join(r.Failing(), ""), "the seed cannot read from r.test: "); got != row.want {
					t.Errorf("got %q, want %q", got, row.want)
				}
			})
		})
	}
}
