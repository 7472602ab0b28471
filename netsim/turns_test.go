package netsim

import (
	"bytes"
	"encoding/json"
	"math"
	"testing"
)

// Two processors that carry 10 MB/s each need 20 s for the 400 MB that a seed and four hosts get.
func TestNodesShareProcessors(t *testing.T) {
	r := mustRun(t, "zones: [{name: a, hosts: 4, seeds: 1}]\nlayers: [{size: 80MB}]\nprocessors: {count: 2, rate: 10MB/s}", Options{})
	if r.Completed != 4 || r.OriginCopies > 1.0066 { // one piece for a lost race
		t.Errorf("%d hosts are done, with %v copies", r.Completed, r.OriginCopies)
	}
	if want := 5 * 80.0 / 20; math.Abs(r.LastS-want) > 0.1*want {
		t.Errorf("the last host took %.1f s, want %.1f s", r.LastS, want)
	}
}

// A node that waits for a processor learns of several pieces at once when its turn comes.
func TestWaitingNodesWorkInBursts(t *testing.T) {
	most := func(processors string) int {
		var record bytes.Buffer
		mustRun(t, "zones: [{name: a, hosts: 1, seeds: 1}]\nseed_host: {down: 10MB/s}\nlayers: [{size: 64MiB}]\n"+processors,
			Options{Record: &record, RecordNodes: []string{"a-seed-1"}})
		most, now, last := 0, 0, 0.0
		for lines := json.NewDecoder(&record); lines.More(); {
			var line struct {
				T     float64
				Event string
			}
			if err := lines.Decode(&line); err != nil {
				t.Fatal(err)
			}
			if line.Event != "OriginPiece" {
				continue
			}
			if line.T > last {
				now, last = 0, line.T
			}
			now++
			most = max(most, now)
		}
		return most
	}
	if n := most(""); n != 1 {
		t.Errorf("%d pieces at once on an idle host", n)
	}
	if n := most("processors: {wait: 500ms, turn: 500ms}"); n < 5 { // a piece takes 50 ms
		t.Errorf("%d pieces at once on a busy host, want several", n)
	}
}

// With an arrival for them, seeds have clients that pull the image too.
func TestSeedsHaveClients(t *testing.T) {
	const text = "zones: [{name: a, hosts: 3, seeds: 2}]\nlayers: [{size: 16MiB}]\n"
	for more, want := range map[string]int{"": 0, "arrivals: [{kind: at_once, seeds: true, at: 1s}]": 2} {
		r := mustRun(t, text+more, Options{})
		checkHealthy(t, r, 3, 0)
		if r.OthersCompleted != want {
			t.Errorf("%q: the clients of %d seeds completed, want %d", more, r.OthersCompleted, want)
		}
	}
}
