package report

import (
	"strings"
	"testing"
	"time"
)

// staggered returns a run in which the host with the longest pull is not the last to finish.
func staggered() *Result {
	host := func(zone string, arrival, took time.Duration) Outcome {
		return Outcome{Zone: zone, Judged: true, Done: true, Arrival: arrival, Took: took, End: arrival + took}
	}
	r := &Result{Scenario: "x", System: "meshd", Zones: 2}
	SetOutcomes(r, []Outcome{host("a", 0, 7*time.Second), host("b", time.Minute, 2*time.Second)})
	SetBound(r, Bound{Time: time.Second})
	return r
}

func TestTablesTellTheLongestPullFromTheLastHost(t *testing.T) {
	var b strings.Builder
	if err := WriteTable(&b, staggered()); err != nil {
		t.Fatal(err)
	}
	if err := WriteSeeds(&b, []*Result{staggered()}); err != nil {
		t.Fatal(err)
	}
	words := strings.Join(strings.Fields(b.String()), " ")
	for _, want := range []string{
		"p99 longest longest/bound last done", "x meshd 0 1.00 2.00 2.00 7.00 7.000 62.00",
		"peak last done a 1 7.00 7.00 0.0 0 % 0.0 0 % 7.00 b 1 2.00 2.00 0.0 0 % 0.0 0 % 62.00",
		"median longest longest/bound last done", "x meshd 1 1.00 2.00 7.00 7.000 62.00",
	} {
		if !strings.Contains(words, want) {
			t.Errorf("no %q in\n%s", want, &b)
		}
	}
}
