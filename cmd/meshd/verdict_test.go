package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/node/admin/api"
)

func TestVerdictClaimsOnlyWhatTheNodeKnows(t *testing.T) {
	const idle = " No downloads since the node started."
	for _, row := range []struct{ name, status, want string }{
		{
			"small mesh", `{"peers": 2, "members": 2, "bytes_in": {"disk": 900, "zone": 20, "other_zone": 10, "origin": 10}, "verdict": {"hosts": 3}}`,
			"In a mesh of 3 hosts. 75 % of the bytes came from peers since the node started.\n" + noTroubleFound,
		},
		{"counted beyond the known", `{"peers": 9, "members": 12, "verdict": {"hosts": 900}}`, "In a mesh of 900 hosts." + idle + "\n" + noTroubleFound},
		{"not counted", `{"peers": 16, "members": 400, "verdict": {}}`, "In a mesh of which this node knows 401 hosts." + idle + "\n" + noTroubleFound},
		{
			"trouble", `{"peers": 1, "members": 1, "lost": 1, "verdict": {"hosts": 2, "trouble": ["a\npull failed"]}}`,
			"In a mesh of 2 hosts." + idle + "\nTrouble: a pull failed\nTrouble: lost hosts: 1 (meshd fleet names them)",
		},
		{"first host", `{"verdict": {"alone": {"level": "ok", "do": "invite"}}}`, "This host is alone." + idle + "\n-> invite\n" + noTroubleFound},
		{
			"first host in trouble", `{"verdict": {"alone": {"level": "ok", "do": "invite"}, "trouble": ["a pull failed"]}}`,
			"This host is alone." + idle + "\nTrouble: a pull failed",
		},
		{"alone without a reason", `{"members": 1, "verdict": {}}`, "This host is alone." + idle + "\n" + aloneForUnknownReason},
	} {
		t.Run(row.name, func(t *testing.T) {
			var s api.Status
			if err := json.Unmarshal([]byte(row.status), &s); err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			printVerdict(&out, &s)
			if out.String() != row.want+"\n" {
				t.Errorf("got\n%swant\n%s", out.String(), row.want)
			}
		})
	}
}
