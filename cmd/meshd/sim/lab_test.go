package sim

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/netsim/lab"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// An interrupted lab prints what it has measured by then, as a run may take minutes.
func TestInterruptedLabPrintsCompleteRuns(t *testing.T) {
	file := filepath.Join(t.TempDir(), "quick.yaml")
	if err := os.WriteFile(file, []byte("name: quick\nzones: [{name: a, hosts: 2, rtt: 100us}]\nlayers: [{size: 1MiB}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name        string
		complete    int // runs before the interruption
		mesh, chain string
	}{
		{"in the first run", 0, "", ""},
		{"in the second run", 1, "lab 1", ""},
		{"while the chain runs", 2, "lab 2", ""},
		{"in the second run of the chain", 3, "lab 2", "chain 1"},
	} {
		t.Run(row.name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			left := row.complete
			run := func(ctx context.Context, s *spec.Scenario, o lab.Options) (*lab.Result, error) {
				if left == 0 {
					cancel()
					return nil, ctx.Err()
				}
				left--
				r := &lab.Result{Result: report.Result{Scenario: s.Name, System: "lab", Completed: 2}}
				if o.Chain {
					r.System = "chain"
				}
				return r, nil
			}
			var out bytes.Buffer
			err := (&labCommand{Files: []string{file}, Runs: 2, Sims: 1, Slower: 1, Chain: true, run: run}).Run(ctx, cli.Streams{Out: &out, Err: &out})
			if err == nil || !strings.Contains(err.Error(), "quick: interrupted") {
				t.Errorf("error = %v", err)
			}
			got := strings.Join(strings.Fields(out.String()), " ")
			for system, want := range map[string]string{"quick lab ": row.mesh, "quick chain ": row.chain} {
				if has := strings.Contains(got, system); has != (want != "") || !strings.Contains(got, want) {
					t.Errorf("want %q in\n%s", want, &out)
				}
			}
		})
	}
}

func TestLabRunsProxiesOnlyWithoutFaults(t *testing.T) {
	for _, row := range []struct {
		name, faults string
		want         bool
	}{
		{"no faults", "", true},
		{"a host dies", "faults: [{at: 1s, kill: 50%}]\n", false},
	} {
		t.Run(row.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "quick.yaml")
			text := "name: quick\nzones: [{name: a, hosts: 2, rtt: 100us}]\nlayers: [{size: 1MiB}]\n" + row.faults
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			run := func(_ context.Context, s *spec.Scenario, o lab.Options) (*lab.Result, error) {
				r := &lab.Result{Result: report.Result{Scenario: s.Name, System: "lab", Completed: 2}}
				if o.Proxies {
					r.System = "proxies"
				}
				return r, nil
			}
			var out bytes.Buffer
			c := &labCommand{Files: []string{file}, Runs: 1, Sims: 1, Slower: 1, Proxies: true, run: run}
			if err := c.Run(t.Context(), cli.Streams{Out: &out, Err: &out}); err != nil {
				t.Fatal(err)
			}
			if got := strings.Contains(out.String(), "proxies"); got != row.want {
				t.Errorf("proxies ran: %v, want %v\n%s", got, row.want, &out)
			}
		})
	}
}
