package main

import (
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/node/admin/history"
)

func TestParseSince(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"today":                "2026-03-01 00:00:00",
		"Yesterday":            "2026-02-28 00:00:00",
		"2h":                   "2026-03-01 10:00:00",
		"7d":                   "2026-02-22 12:00:00",
		"09:30":                "2026-03-01 09:30:00",
		"23:15":                "2026-02-28 23:15:00",
		"2026-02-03":           "2026-02-03 00:00:00",
		"2026-02-03 04:05":     "2026-02-03 04:05:00",
		"2026-02-03T04:05:06Z": "2026-02-03 04:05:06",
	} {
		if got, err := parseSince(text, now); err != nil || got.Format(time.DateTime) != want {
			t.Errorf("%s: %v, %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-2h", "noon", "2026-13-01"} {
		if got, err := parseSince(text, now); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}

func TestPrintPastPulls(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)
	var out strings.Builder
	printPastPulls(&out, []history.Pull{
		{Image: "docker.io/library/app\n:v2", Started: at, Seconds: 61.2, Result: "failed", Status: 504, Cause: "no data in time", Waited: []history.Wait{{Seconds: 60}}},
		{
			Image: "docker.io/library/app:v1", Started: at, Seconds: 130, Result: "ok", Slow: true,
			BytesIn: exchange.Sources{Zone: 30 << 20, Origin: 10 << 20}, Waited: []history.Wait{{Source: "zone", Host: "web-7", Seconds: 100}, {Source: "origin", Seconds: 1.25}},
		},
	})
	want := `
STARTED              IMAGE                       GOT       TOOK   FROM                           WAITED FOR                  RESULT
2026-01-02 03:04:05  docker.io/library/app :v2   0 B       1m1s   -                              missing data 1m             failed: no data in time
2026-01-02 03:04:05  docker.io/library/app:v1    40.0 MiB  2m10s  own zone 75 %, registry 25 %   web-7 1m40s, registry 1.2s  ok, slow
`
	if got := "\n" + out.String(); strings.Join(strings.Fields(got), " ") != strings.Join(strings.Fields(want), " ") {
		t.Errorf("got%s\nwant%s", got, want)
	}
}

func TestBytesThatWerePassedOnAreNoSecondCopy(t *testing.T) {
	for reason, want := range map[string]string{
		"": "ok", "passed_on": "ok, passed on", "peers_late": "ok, second copy (peers late)",
		"probe": "ok, second copy (probe of the registry's speed)",
	} {
		if got := resultText(&history.Pull{Result: "ok", SecondCopy: reason}); got != want {
			t.Errorf("reason %q: got %q, want %q", reason, got, want)
		}
	}
}

func TestUncheckedPullIsNotCalledOK(t *testing.T) {
	for want, pull := range map[string]history.Pull{
		"unchecked (record 2h old)": {Result: "ok", Unchecked: true, RecordAge: 7200},
		"unchecked, slow":           {Result: "ok", Unchecked: true, Slow: true},
		"running, unchecked":        {Result: "running", Unchecked: true},
	} {
		if got := resultText(&pull); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
