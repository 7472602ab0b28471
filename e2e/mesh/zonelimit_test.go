package mesh

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/testkit"
)

// awaitZoneLimit waits until all nodes apply a limit for their zone.
func awaitZoneLimit(t *testing.T, rate float64, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		metric := fmt.Sprintf("meshd_zone_limit_bytes_per_second{mesh_zone=%q}", n.Zone)
		testkit.Eventually(t, fmt.Sprintf("a limit of %.0f at %s", rate, n.Name), func() bool { return n.Metric(t, metric) == rate })
	}
}

// pullWithinLimit lets each node pull a blob at the same time. A slow machine only makes that take
// longer, so the bytes that enter the zone are compared with the time that has passed.
func pullWithinLimit(t *testing.T, m *harness.Mesh, rate float64, nodes []*harness.Node, blobs []harness.Blob) {
	t.Helper()
	var size int64
	zone := nodes[0].Zone
	var pulls []func() error
	for i, n := range nodes {
		pulls = append(pulls, func() error { return n.PullBlob(blobs[i]) })
		size += int64(len(blobs[i].Data))
	}
	before, began := m.BytesIntoZones(t)[zone], time.Now()
	harness.Concurrently(t, pulls...)
	took := time.Since(began)
	entered := m.BytesIntoZones(t)[zone] - before
	t.Logf("%d bytes in %v: %.0f %% of the limit", entered, took, 100*float64(entered)/took.Seconds()/rate)
	if most := rate * (took + time.Second).Seconds(); entered < size || float64(entered) > most {
		t.Errorf("%d bytes entered the zone in %v, want %d to %.0f", entered, took, size, most)
	}
}

func TestZoneKeepsToTheLimitInForce(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t, "--zone-limit", "4MB/s")
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("west"))
	east, west := m.Nodes[:3], m.Nodes[3]
	push := func(seed, size int64) (blobs []harness.Blob) {
		for i := range int64(len(east)) {
			blobs = append(blobs, m.Registry.PushBlob(t, fmt.Sprint("library/app", seed+i), seed+i, size))
		}
		return blobs
	}
	west.SetLimits(t, "--zone", "0")

	// One blob comes from the other zone, and two from the registry.
	blobs := push(10, 6*harness.MiB)
	harness.Must(t, west.PullBlob(blobs[0]))
	pullWithinLimit(t, m, 4e6, east, blobs)

	// The command reaches a node that is down, once it is back.
	east[2].Kill()
	east[0].SetLimits(t, "--zone", "1MB/s")
	awaitZoneLimit(t, 1e6, east[:2]...)
	east[2].Start(t)
	m.WaitJoined(t)
	awaitZoneLimit(t, 1e6, east...)
	awaitZoneLimit(t, 0, west)
	pullWithinLimit(t, m, 1e6, east, push(20, 2*harness.MiB))

	if out, _ := west.Run(t, "fleet"); !strings.Contains(out, "Zone east is limited to 1MB/s") || strings.Contains(out, "Zone west is limited") {
		t.Errorf("meshd fleet prints\n%s", out)
	}
	if _, scenario := makePlan(t, west); strings.Count(scenario, "zone_limit:") != 1 || !strings.Contains(scenario, "zone_limit: 8.00Mbit/s") {
		t.Errorf("want the limit of one zone in\n%s", scenario)
	}

	// Within the zone there is no limit: at the lowest one these bytes would take ten minutes.
	east[1].SetLimits(t, "--zone", "0")
	large := m.Registry.PushBlob(t, "library/large", 30, 60e6)
	harness.Must(t, east[1].PullBlob(large))
	east[1].SetLimits(t, "--zone", "100kB/s")
	awaitZoneLimit(t, 100e3, east...)
	began := time.Now()
	harness.Must(t, east[0].PullBlob(large))
	if took := time.Since(began); took > 5*time.Minute {
		t.Errorf("a pull within the zone took %v", took)
	}

	east[2].SetLimits(t, "--reset-zone")
	awaitZoneLimit(t, 4e6, east...)
}

func TestRegistryInTheZoneIsReadWithoutItsLimit(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t, "--zone-limit", "100KB/s")
	m.Origin += ",zone=east"
	m.Start(t, harness.NodeIn("east"))
	large := m.Registry.PushBlob(t, "library/large", 1, 60e6) // ten minutes at the limit
	began := time.Now()
	harness.Must(t, m.Nodes[0].PullBlob(large))
	if took := time.Since(began); took > 5*time.Minute {
		t.Errorf("the pull took %v", took)
	}
}
