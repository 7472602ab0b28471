package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/node/admin/api"
)

// Alerts send people to meshd status: it says why blobs are not kept, how the bucket is, and which pulls
// failed.
func TestStatusShowsTrouble(t *testing.T) {
	var st api.Status
	if err := json.Unmarshal([]byte(`{
		"peer_id": "x", "bytes_in": {}, "bytes_out": {}, "store": {}, "verdict": {},
		"not_kept": {"why": "the disk is full", "do": "free some space", "since": "2026-01-02T03:04:05Z"},
		"seed_storage": {"read": {"problem": ""}, "write": {"problem": "forbidden", "detail": "403", "failed": 3, "rest_seconds": 9}, "pending": 7},
		"history": {"day": {"pulled": 2097152, "origin": 1048576, "pulls": 3, "failed": 1}, "month": {}, "trouble": "a pull failed 3m ago: no answer"}
	}`), &st); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	printStatus(&out, st)
	text := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"the disk is full -> free some space", "bucket, reading works", "bucket, writing forbidden: 403 (failed 3 times, next try in 9.0s), 7 blobs waiting",
		"2.0 MiB pulled, 1.0 MiB from registries; 3 pulls, 1 failed, 0 slow", "A pull failed 3m ago: no answer (sudo meshd pulls --failed)",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in\n%s", want, out.String())
		}
	}
}
