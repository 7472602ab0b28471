package tags

import (
	"context"
	"io"
	"net/http"
	"path"
	"testing"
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
