package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/node/admin/api"
)

func TestPrintPeers(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var out strings.Builder
	peers := []api.Peer{
		{Host: "web-2", Version: "v1.2.3", Zone: "fra1", Connected: true, RTT: 0.314, Speed: 50 << 20, DataAddr: "10.0.0.2:65004"},
		{Zone: "fra1", RTT: 12, Estimated: true, DataAddr: "[fd00::1]:65004", LastSeen: now.Add(-40 * time.Second)},
		{Host: "db-1", Version: "v1.2.3", Zone: "ams2", Gone: true, LastSeen: now.Add(-90*time.Minute - time.Millisecond), RTT: 3},
		{Host: "web-1", Version: "v1.2.3", Zone: "fra1", Seed: true, Connected: true, RTT: 150, DataAddr: "10.0.0.1:65004"},
	}
	if err := aligned(&out, func(w io.Writer) { printPeers(w, peers, now) }); err != nil {
		t.Fatal(err)
	}
	want := `
HOST   ZONE  SEED  VERSION  ADDRESS   RTT        SPEED       STATE
db-1   ams2  no    v1.2.3   -         -          -           gone, last seen 1h30m ago
-      fra1  no    -        fd00::1   ~12.00 ms  -           known, last seen 40s ago
web-1  fra1  yes   v1.2.3   10.0.0.1  150.00 ms  -           connected
web-2  fra1  no    v1.2.3   10.0.0.2  0.31 ms    50.0 MiB/s  connected
`
	if got := "\n" + out.String(); got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}
