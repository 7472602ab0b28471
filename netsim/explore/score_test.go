package explore

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/netsim/report"
)

// recorded has two rows of the table that `meshd sim explore` prints. Update them when the policy
// gets better. Any change moves single fleets either way, and the margins allow for that.
var recorded = []struct {
	name          string
	has           func(Verdict) bool
	score, margin Score
}{
	{
		"without slow-uplinks", hasUsualUplinks,
		Score{Fleets: 86, Copies: 1.011, OverDirect: 0.66, Late: 0},
		Score{Copies: 0.01, OverDirect: 0.03, Late: 1},
	},
	{
		"slow-uplinks", func(v Verdict) bool { return !hasUsualUplinks(v) },
		Score{Fleets: 14, Copies: 2.291, OverDirect: 1.51, Late: 0},
		Score{Copies: 0.2, OverDirect: 0.15, Late: 1},
	},
}

func TestFixedFleetsHoldTheirScore(t *testing.T) {
	testkit.Long(t)
	verdicts := judgeFleets(t, 1, 100, "")
	for _, r := range recorded {
		checkScore(t, r.name, ScoreOf(only(verdicts, r.has)), r.score, r.margin)
	}
}

// The score is that of `meshd sim explore --family many-sites --count 6`.
func TestManySitesHoldTheirScore(t *testing.T) {
	testkit.Long(t)
	got := ScoreOf(judgeFleets(t, 1, 6, manySites.name))
	checkScore(t, manySites.name, got, Score{Fleets: 6, Copies: 1.642, OverDirect: 0.69}, Score{Copies: 0.2, OverDirect: 0.06})
}

// The score is that of `meshd sim explore --family thin-links --count 20`.
func TestThinLinksHoldTheirScore(t *testing.T) {
	testkit.Long(t)
	got := ScoreOf(judgeFleets(t, 1, 20, thinLinks.name))
	checkScore(t, thinLinks.name, got, Score{Fleets: 20, Copies: 1.270, OverDirect: 0.39}, Score{Copies: 0.08, OverDirect: 0.03})
}

// The score is that of `meshd sim explore --family crawling --count 30`.
func TestCrawlingFleetsHoldTheirScore(t *testing.T) {
	testkit.Long(t)
	got := ScoreOf(judgeFleets(t, 1, 30, crawling.name))
	checkScore(t, crawling.name, got, Score{Fleets: 30, Copies: 1.261, OverDirect: 2.21, Late: 4}, Score{Copies: 0.1, OverDirect: 0.4, Late: 1})
}

// The score is that of `meshd sim explore --family unequal-sites --count 20`.
func TestUnequalSitesHoldTheirScore(t *testing.T) {
	testkit.Long(t)
	got := ScoreOf(judgeFleets(t, 1, 20, unequalSites.name))
	checkScore(t, unequalSites.name, got,
		Score{Fleets: 20, Copies: 2.078, OverDirect: 0.40, OverProxy: 1.78},
		Score{Copies: 0.2, OverDirect: 0.05, OverProxy: 0.3})
	if got.SlowSites > 0 {
		t.Errorf("in %d fleets a site takes more than %g times as long as with a proxy", got.SlowSites, maxOverProxy)
	}
}

// Five fleets are too few for a score.
func TestSampleOfFleets(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates whole fleets")
	}
	judgeFleets(t, 101, 5, "")
}

// judgeFleets runs fleets of a family from the seed first on, and checks that all their hosts get
// the image.
func judgeFleets(t *testing.T, first uint64, count int, family string) []Verdict {
	t.Helper()
	fleets, err := Fleets(first, count, family)
	if err != nil {
		t.Fatal(err)
	}
	verdicts, err := JudgeAll(t.Context(), fleets, 0)
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	if err := WriteTable(&table, verdicts); err != nil {
		t.Fatal(err)
	}
	t.Log("\n", &table)
	for _, v := range verdicts {
		if breaks(v.Broken, Complete) {
			t.Errorf("%s: %v", v.Scenario, v)
		}
	}
	return verdicts
}

func checkScore(t *testing.T, name string, got, want, margin Score) {
	t.Helper()
	held := got.Fleets == want.Fleets &&
		got.Copies <= want.Copies+margin.Copies &&
		got.OverDirect <= want.OverDirect+margin.OverDirect &&
		got.Late <= want.Late+margin.Late
	if want.OverProxy > 0 && got.OverProxy > want.OverProxy+margin.OverProxy {
		held = false
	}
	if !held {
		t.Errorf("%s: the score got worse\n     got: %v\nrecorded: %v", name, got, want)
	}
}

func TestEachFleetCountsOnceInTheScore(t *testing.T) {
	got := ScoreOf([]Verdict{
		{OriginCopies: 1, LastS: 1, DirectS: 2},
		{OriginCopies: 2, LastS: 400, DirectS: 100, LateZones: []LateZone{{Zone: "a"}, {Zone: "b"}}},
	})
	if want := (Score{Fleets: 2, Copies: 1.5, OverDirect: 2.25, Late: 1}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestZoneIsHeldAgainstItsOwnDirectTime(t *testing.T) {
	took := func(office, site float64) *report.Result {
		return &report.Result{ZoneTimes: []report.ZoneTime{{Zone: "office", LastS: office}, {Zone: "site", LastS: site}}}
	}
	got := lateZones(took(12.5, 210), took(1, 100))
	if want := []LateZone{{"office", 12.5, 1}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
