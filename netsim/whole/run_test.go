package whole

import (
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/internal/meshsize"
	"github.com/meshd-project/meshd/netsim/spec"
)

// testHosts is the number of hosts with which the tests run the ready-made scenarios. The cost
// grows with its square, and with lowered sizes these hosts are still a large mesh after a tenth
// has died.
const testHosts = 24

// playSmall runs the runs of a ready-made scenario with testHosts hosts. It checks their goals and
// that the registry has sent each byte once, and then calls check.
func playSmall(t *testing.T, name string, check func(*testing.T, *Result)) {
	if testing.Short() {
		t.Skipf("runs %d whole nodes", testHosts)
	}
	runs, err := Find(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range runs {
		t.Run(s.Name, func(t *testing.T) {
			if !s.Mesh.Lowered || testHosts*9/10 <= meshsize.Lowered().Roster {
				t.Fatal("the mesh is not large")
			}
			for i := range s.Zones {
				s.Zones[i].Hosts = testHosts / len(s.Zones)
			}
			r := mustRun(t, s)
			for _, score := range s.Goals.Missed(&r.Result) {
				t.Errorf("missed: %s is %v", score.Field, score)
			}
			if r.OriginCopies != 1 {
				t.Errorf("the registry sent %v copies", r.OriginCopies)
			}
			if r.Completed+r.Killed != testHosts {
				t.Errorf("%d pulls succeeded and %d were killed; failures: %v", r.Completed, r.Killed, r.GaveUp)
			}
			check(t, r)
		})
	}
}

func mustRun(t *testing.T, s *spec.Scenario) *Result {
	t.Helper()
	r, err := Run(t, s, Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%.3f copies, %.3f into a zone, last host %.2f s, manifest: %d GETs and %d HEADs",
		r.OriginCopies, r.ZoneCopiesMax, r.LastS, r.ManifestGets, r.ManifestHeads)
	return r
}

func checkManifestSentOnce(t *testing.T, r *Result) {
	if r.ManifestGets != 1 {
		t.Errorf("the registry sent the manifest %d times", r.ManifestGets)
	}
}

func TestRolloutCostsOneCopy(t *testing.T) {
	testkit.Long(t)
	for _, name := range []string{"rollout", "rollout-3-zones"} {
		playSmall(t, name, func(t *testing.T, r *Result) {
			checkManifestSentOnce(t, r)
			// Each host asks what the tag names, and so do a few trusted nodes that are told of it.
			if r.ManifestHeads < testHosts || r.ManifestHeads > testHosts*3/2 {
				t.Errorf("the registry got %d HEADs of the manifest from %d hosts", r.ManifestHeads, testHosts)
			}
		})
	}
}

func TestTagIsPulledInAnOutage(t *testing.T) {
	playSmall(t, "outage", checkManifestSentOnce)
}

func TestRollingRestartCostsNoCopy(t *testing.T) {
	testkit.Long(t)
	playSmall(t, "rolling-restart", checkManifestSentOnce)
}

func TestPowerLossFailsNoOtherPull(t *testing.T) {
	testkit.Long(t)
	playSmall(t, "power-loss", checkManifestSentOnce)
}

// This is the scenario dead-relay with fewer hosts, and with less idle time before the fault.
func TestPullsDoNotWaitForADeadRelay(t *testing.T) {
	testkit.Long(t)
	r := mustRun(t, parse(t, `
mesh: {lowered: true}
zones: [{name: a, hosts: 20}]
pull: {own: true}
faults: [{at: 20s, kill_relays: 1, silent: true}]
arrivals: [{kind: at_once, at: 50s}]
`))
	if r.Killed != 1 || r.Completed != 19 {
		t.Errorf("%d pulls succeeded and %d hosts were killed; failures: %v", r.Completed, r.Killed, r.GaveUp)
	}
	if r.LastS > 0.6 {
		t.Errorf("the last pull took %.2f s", r.LastS)
	}
}
