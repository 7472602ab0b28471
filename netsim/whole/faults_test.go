package whole

import (
	"testing"

	"github.com/meshd-project/meshd/netsim/spec"
)

// parse returns a scenario with a layer of 1 MB and links of 10 MB/s. text begins in line 4.
func parse(t *testing.T, text string) *spec.Scenario {
	t.Helper()
	s, err := spec.Parse("x.yaml", []byte("name: x\nlayers: [{size: 1MB}]\nhost: {up: 10MB/s, down: 10MB/s}\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The other tests would also pass if their faults did not happen.
func TestFaultsTakeEffect(t *testing.T) {
	if testing.Short() {
		t.Skip("runs whole nodes")
	}
	const pair = "zones: [{name: a, hosts: 1}, {name: b, hosts: 1}]\narrivals: [{kind: at_once, at: 1s}]\n"
	for _, row := range []struct {
		name, text string
		holds      func(*Result) bool
	}{
		{"none", "", func(r *Result) bool { return r.Completed == 2 && r.LastS < 1 && r.Partners == 1 }},
		{"own images", "pull: {own: true}", func(r *Result) bool { return r.Bytes > 2e6 && r.OriginCopies == 1 }},
		{"outage", "faults: [{origin: true}]", func(r *Result) bool { return r.Failed == 2 && r.OriginCopies == 0 }},
		{"silent outage", "faults: [{origin: true, silent: true}]", func(r *Result) bool { return r.Failed == 2 }},
		{"outage that ends", "faults: [{origin: true, for: 500ms}]", func(r *Result) bool { return r.Completed == 2 }},
		{"kill", "faults: [{kill_hosts: 1}]", func(r *Result) bool { return r.Killed == 1 && r.Completed == 1 }},
		{"relays", "faults: [{kill_relays: 2, silent: true}]", func(r *Result) bool { return r.Killed == 2 }},
		{"restart", "faults: [{restart: 100%, for: 5s}]", func(r *Result) bool { return r.Completed == 2 && r.EndS > 5 }},
		{"slow hosts", "faults: [{slow: 100%, factor: 0.05}]", func(r *Result) bool { return r.LastS > 2 }},
		{"thin pipe", "faults: [{pipe: b, factor: 0.0004}]", func(r *Result) bool { return r.LastS > 2 }},
		{"cut", "faults: [{cut: b, for: 2s}]", func(r *Result) bool { return r.Completed == 2 && r.EndS > 2 }},
	} {
		t.Run(row.name, func(t *testing.T) {
			if r := mustRun(t, parse(t, pair+row.text)); !row.holds(r) {
				t.Errorf("result: %+v", r)
			}
		})
	}
}
