package access

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestWordOfATrustedNode(t *testing.T) {
	for name, c := range map[string]struct {
		pattern string
		pinned  bool
		age     time.Duration
		want    []status // after which a client gets the layer
	}{
		"held":             {"h.example/team/*", false, 0, []status{0, 503}},
		"pinned":           {"h.example/*", true, 0, []status{0, 404, 410, 503}},
		"long ago":         {"h.example/*", true, blobWordTTL, nil},
		"no setting":       {"", true, 0, nil},
		"shorter name":     {"h.example/team", true, 0, nil},
		"another registry": {"example/team/app", true, 0, nil},
	} {
		for _, says := range []status{0, 401, 403, 404, 410, 429, 503} {
			cfg := usual
			cfg.Vouch = strings.Fields(c.pattern)
			a := New(cfg, says)
			a.Vouched(app, image, Word{At: time.Now().Add(-c.age), Private: true, Pinned: c.pinned})
			want := slices.Contains(c.want, says)
			if _, err := a.AllowBlob(t.Context(), Caller{app, bad}, layer); (err == nil) != want {
				t.Errorf("%s, %v: GET: %v", name, says, err)
			}
			if _, err := a.HeadBlob(t.Context(), Caller{app, bad}, layer); (err == nil) != (want && !oci.IsGone(says)) {
				t.Errorf("%s, %v: HEAD: %v", name, says, err)
			}
			if _, err := a.AllowBlob(t.Context(), Caller{Ref: oci.Ref{Registry: app.Registry, Repository: "team/other"}}, layer); err == nil {
				t.Errorf("%s, %v: the word counts for another repository", name, says)
			}
			a.Close()
		}
	}
}
