package node

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/admin/history"
)

// awaitZoneBytes waits until /v1/fleet has these bytes for the last day, and returns the report.
func (n *testNode) awaitZoneBytes(t *testing.T, want history.ByZone) (r fleet.Report) {
	t.Helper()
	eventually(t, fmt.Sprintf("the bytes %+v", want), func() bool {
		r = fleet.Report{}
		if _, body := get(t, n.adminURL("/v1/fleet")); json.Unmarshal(body, &r) != nil {
			return false
		}
		got := history.ByZone{}
		for _, z := range r.ZoneBytes {
			got[z.Zone] = z.Day.ZoneBytes
		}
		return maps.Equal(got, want)
	})
	return r
}

func TestFleetAndMetricsShowWhatEnteredEachZone(t *testing.T) {
	t.Parallel()
	const size = 1 << 19
	reg := origintest.Start(t)
	path, _ := pushRandom(t, reg, size, 1)
	key := newKey(t)
	var nodes []*testNode
	for _, zone := range []string{"east", "west", "west"} {
		c := testConfig(t, key)
		c.Zone = zone
		c.Exchange.WaitForPeers = true
		c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
		for _, n := range nodes {
			c.P2P.Bootstrap = append(c.P2P.Bootstrap, n.peerAddr(t))
		}
		nodes = append(nodes, launch(t, c, nil))
	}
	for _, n := range nodes {
		eventually(t, "the nodes to know each other", func() bool { return len(n.mesh.topology.Members()) == 2 })
		if code, body := get(t, n.mirrorURL(path)); code != http.StatusOK || len(body) != size {
			t.Fatalf("status %d, %d bytes", code, len(body))
		}
		eventually(t, "the end of the pull", func() bool { return len(n.blobs.exchange.Status().Pulls) == 0 })
	}
	r := nodes[0].awaitZoneBytes(t, history.ByZone{"east": {Origin: size, Served: size}, "west": {OtherZone: size, Served: 2 * size}})
	if west := r.ZoneBytes[1].Month; west.Entered != size || west.Saved == nil || *west.Saved != 0.5 {
		t.Errorf("the month of west: %+v", west)
	}
	_, metrics := get(t, nodes[1].adminURL("/metrics"))
	for _, want := range []string{
		`meshd_zone_entered_bytes_total{mesh_zone="west",source="origin"} 0`,
		`meshd_zone_entered_bytes_total{mesh_zone="west",source="other_zone"} 524288`,
		`meshd_zone_served_bytes_total{mesh_zone="west"} 524288`,
	} {
		if !strings.Contains(string(metrics), want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

func TestRangesThatArePassedOnCountAsServed(t *testing.T) {
	t.Parallel()
	s := newScattered(t)
	n := s.launch(t, 1)[0]
	s.read(t, n, everyOther)
	passedOn := int64(len(everyOther) * rangeBytes)
	n.awaitZoneBytes(t, history.ByZone{n.api.Zone.Name: {Origin: passedOn, Served: passedOn}})
}

func TestBytesCountOnceAfterAChangeOfZone(t *testing.T) {
	t.Parallel()
	const size = 1 << 19
	reg := origintest.Start(t)
	path, _ := pushRandom(t, reg, size, 1)
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	file := filepath.Join(t.TempDir(), "zone")
	c.ZoneFrom = "file:" + file
	n := launchWithRestarts(t, c)
	pull := func() {
		if code, body := get(t, n.mirrorURL(path)); code != http.StatusOK || len(body) != size {
			t.Fatalf("status %d, %d bytes", code, len(body))
		}
	}
	former := n.api.Zone.Name
	pull()
	n.awaitZoneBytes(t, history.ByZone{former: {Origin: size, Served: size}})
	eventually(t, "the end of the pull", func() bool { return len(n.blobs.exchange.Status().Pulls) == 0 })
	if err := os.WriteFile(file, []byte("fra1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the new zone", func() bool { zone, _ := n.zoneNow(t); return zone == "fra1" })
	pull()
	r := n.awaitZoneBytes(t, history.ByZone{former: {Origin: size, Served: size}, "fra1": {Served: size}})
	if r.Day.Pulled != 2*size || r.Day.Origin != size {
		t.Errorf("the totals: %+v", r.Day)
	}
}
