package tags

import (
	"context"
	"io"
	"net/http"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/seed/origin/origintest"
)

// busyNetwork is the Network of a node that reads each question late.
type busyNetwork struct {
	Network
	delay func() time.Duration
}

func (n busyNetwork) Serve(answer Handler) (stop func()) {
	return n.Network.Serve(func(ctx context.Context, from peer.ID, s io.ReadWriter) error {
		time.Sleep(n.delay())
		return answer(ctx, from, s)
	})
}

// A host that has read nothing of a repository cannot tell whether a 412 is about one image. Its witness
// finds that out a moment later, sooner than the time that a question may need to reach it.
func TestBlockedImageEndsNoOtherIfTheWitnessIsBusy(t *testing.T) {
	blocked := names.TagName(app, "blocked")
	for _, row := range []struct {
		name        string
		wholeClosed bool // the registry refuses all images from then on
	}{
		{"one image is blocked", false},
		{"the repository is closed", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			inSite(t, func(s *site, host, witness, _ *member) {
				outage := time.Now().Add(time.Minute)
				witness.network = busyNetwork{witness.network, func() time.Duration {
					if time.Now().Before(outage) {
						return 0
					}
					return 100 * time.Millisecond
				}}
				host.trust(witness)
				s.run(host, witness)
				s.push(name)
				witness.pull(name)
				s.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
					if row.wholeClosed || path.Base(r.URL.Path) == blocked.Tag {
						w.WriteHeader(http.StatusPreconditionFailed)
						return
					}
					next.ServeHTTP(w, r)
				})
				host.pull(blocked)

				time.Sleep(time.Until(outage))
				if host.Report(name).ClosedAt().IsZero() {
					t.Error("the report of the witness has ended a refusal before the outage")
				}
				for _, rep := range host.Ask(s.ctx, names.Question{Name: name}) {
					host.Adopt(name, rep)
				}
				if closed := !host.Report(name).ClosedAt().IsZero(); closed != row.wholeClosed {
					t.Errorf("the host takes the repository for closed: %t", closed)
				}
				if host.Report(blocked).Refused.IsZero() {
					t.Error("the host has forgotten that the image is blocked")
				}
			})
		})
	}
}

// The reply to the news takes 1 s, of which the witness works for 0.8 s. It is allowed an image after 0.5 s of that.
func TestDateOfACheck(t *testing.T) {
	const ms = time.Millisecond
	for _, row := range []struct {
		name    string
		took    time.Duration // as the reply says
		from    peer.ID       // who sends the later report
		trip    time.Duration // of the question for that report
		closed  time.Duration // when that node was refused, since the news; 0 if never
		wantAge time.Duration // of the permission, when the reply came
	}{
		{"the reply corrects the date", 800 * ms, "witness", 400 * ms, 0, 500 * ms},
		{"an earlier refusal does not matter", 800 * ms, "witness", 400 * ms, -time.Hour, 500 * ms},
		{"a later refusal stays later", 800 * ms, "witness", 400 * ms, 200 * ms, 900 * ms},
		{"the witness has forgotten its check", 800 * ms, "witness", 399 * ms, 0, 900 * ms},
		{"another node reports", 800 * ms, "other", 400 * ms, 0, 900 * ms},
		{"the reply does not say how long it took", 0, "witness", 400 * ms, 0, 900 * ms},
		{"it cannot have taken so long", time.Minute, "witness", 400 * ms, 0, 900 * ms},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				told := time.Now()
				time.Sleep(time.Second)
				c := newChecks()
				checked := encodeReport(names.Report{Opened: time.Now().Add(-300 * ms)})
				c.note("witness", name, reply{Report: checked, Took: row.took, asked: told})

				later := names.Report{Opened: told.Add(100 * ms)}
				if row.closed != 0 {
					later.Closed = told.Add(row.closed)
				}
				if age := time.Since(c.correct(row.from, name, later, row.trip).Opened); age != row.wantAge {
					t.Errorf("the permission is %v old, want %v", age, row.wantAge)
				}
			})
		})
	}
}
