package names

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

func TestVouchedReportDoesNotDependOnOrderOfReports(t *testing.T) {
	r, now := &Resolver{cfg: Config{StaleTTL: time.Hour}}, time.Now()
	listed := Target{Commit: strings.Repeat("a", 40), Digest: digest.FromString("list")}
	public := Report{Resolution: NewResolution(listed, now, true), Vouched: true}
	private := func(t Target, at time.Time) Report {
		return Report{Resolution: NewResolution(t, at, false), Vouched: true, Private: true}
	}
	pinned, unvouched := public, private(listed, now)
	pinned.Pinned = true
	unvouched.Vouched = false

	for name, row := range map[string]struct {
		reports              []Report
		deleted, wantPrivate bool
	}{
		"one node knows of private copies": {reports: []Report{public, private(listed, now)}, wantPrivate: true},
		"one node lacks the list":          {reports: []Report{public, private(Target{Commit: listed.Commit}, now)}, wantPrivate: true},
		"that node does not vouch":         {reports: []Report{public, unvouched}},
		"its report has expired":           {reports: []Report{public, private(listed, now.Add(-2*time.Hour))}},
		"it means another commit":          {reports: []Report{pinned, private(Target{Commit: strings.Repeat("b", 40)}, now)}},
		"only pins count after a deletion": {reports: []Report{pinned, private(listed, now)}, deleted: true},
	} {
		t.Run(name, func(t *testing.T) {
			for range 2 {
				vr, ok := r.combineReports(row.reports, Resolution{}, row.deleted)
				if !ok || vr.Target != listed || vr.private != row.wantPrivate {
					t.Errorf("got %+v, %t; want %+v with private = %t", vr, ok, listed, row.wantPrivate)
				}
				slices.Reverse(row.reports)
			}
		})
	}
}

// A host gets a 404 for a tag, and a trusted node that hears of it gets the tag with its credentials.
// The host dates that response by its question, which may put it before the 404.
func TestVouchingDoesNotDependOnTheDelayOfAReport(t *testing.T) {
	const roundTrip = 100 * time.Millisecond
	r := &Resolver{cfg: Config{StaleTTL: time.Hour}}
	lostAt := time.Now()
	for name, row := range map[string]struct {
		earlier time.Duration
		want    bool
	}{
		"it may have followed the 404": {roundTrip / 2, true},
		"it came before the 404":       {2 * roundTrip, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := NewResolution(Target{Digest: digest.FromString("image")}, lostAt.Add(-row.earlier), false)
			rep := Report{Resolution: m, Vouched: true, RoundTrip: roundTrip}
			m.LostAt = lostAt
			if _, ok := r.combineReports([]Report{rep}, m, false); ok != row.want {
				t.Errorf("vouched: %t, want %t", ok, row.want)
			}
		})
	}
}
