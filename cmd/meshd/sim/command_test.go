package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
)

// Ctrl-C ends a run at once. The results of earlier runs are printed, and the record is on disk.
func TestInterrupted(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		file := filepath.Join(dir, name+".yaml")
		if err := os.WriteFile(file, []byte("name: "+name+"\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	quick := write("quick", "zones: [{name: a, hosts: 2, seeds: 1}]\nlayers: [{size: 1MiB}]\n")
	huge := write("huge", "zones: [{name: a, hosts: 100, seeds: 1}]\nlayers: [{size: 20GB}]\n")
	record := filepath.Join(dir, "record.jsonl")
	recorded := func() bool { data, _ := os.ReadFile(record); return bytes.HasSuffix(data, []byte("}\n")) }
	for _, tc := range []struct {
		name    string
		run     func(ctx context.Context, std cli.Streams) error
		printed string
	}{
		{"run", (&runCommand{Seeds: 1, Files: []string{quick, huge}, System: "meshd"}).Run, "quick"},
		{"recorded run", (&runCommand{Seeds: 1, Files: []string{huge}, System: "meshd", Record: record}).Run, ""},
		{"rival", (&runCommand{Seeds: 1, Files: []string{quick, huge}, System: "tree"}).Run, "quick"},
		{"baseline", (&baselineCommand{Files: []string{quick, huge}}).Run, "random-swarm"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var out, progress bytes.Buffer
			var began time.Time
			var err error
			// A busy machine needs longer for the quick scenario too.
			for patience := time.Second; patience <= time.Minute; patience *= 4 {
				ctx, cancel := context.WithTimeout(context.Background(), patience)
				out.Reset()
				progress.Reset()
				began = time.Now().Add(patience)
				err = tc.run(ctx, cli.Streams{Out: &out, Err: &progress})
				cancel()
				if strings.Contains(out.String(), tc.printed) && (tc.printed != "" || recorded()) {
					break
				}
			}
			if err == nil || !strings.Contains(err.Error(), "huge: interrupted") && !strings.Contains(err.Error(), "huge, tree: interrupted") {
				t.Errorf("error = %v", err)
			}
			if took := time.Since(began); took > time.Minute {
				t.Errorf("it took %v", took)
			}
			if !strings.Contains(out.String(), tc.printed) || strings.Contains(out.String(), "huge") || progress.Len() > 0 {
				t.Errorf("printed %q and %q", &out, &progress)
			}
		})
	}
	if !recorded() {
		t.Error("nothing, or half a line, is recorded")
	}
}

// The JSON of a run has its result and the time that the run took.
func TestRunPrintsJSON(t *testing.T) {
	file := filepath.Join(t.TempDir(), "quick.yaml")
	if err := os.WriteFile(file, []byte("name: quick\nzones: [{name: a, hosts: 2}]\nlayers: [{size: 1MiB}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := (&runCommand{Seeds: 1, Files: []string{file}, System: "meshd", JSON: true}).Run(t.Context(), cli.Streams{Out: &out, Err: &out}); err != nil {
		t.Fatal(err)
	}
	var got struct {
		Scenario string  `json:"scenario"`
		LastS    float64 `json:"last_s"`
		WallS    float64 `json:"wall_s"`
	}
	if err := json.Unmarshal(out.Bytes(), &got); err != nil || got.Scenario != "quick" || got.LastS == 0 || got.WallS == 0 {
		t.Errorf("%v, %+v in\n%s", err, got, &out)
	}
}

// Several seeds give one line with medians, a line for each host in the CSV file, and one picture
// for all runs of a sweep.
func TestRunSeveralSeeds(t *testing.T) {
	dir := t.TempDir()
	file, hosts := filepath.Join(dir, "two.yaml"), filepath.Join(dir, "hosts.csv")
	text := "name: two\nzones: [{name: a, hosts: 2}, {name: b, hosts: 1}]\nlayers: [{size: 1MiB}]\nsweep: [{field: wan.rtt, values: [1ms, 9ms]}]\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	run := runCommand{Files: []string{file}, System: "meshd", Seeds: 3, CSV: hosts, Plot: dir}
	if err := run.Run(t.Context(), cli.Streams{Out: &out, Err: &out}); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(out.String(), "two wan.rtt="); lines != 2 || !strings.Contains(out.String(), " to ") {
		t.Errorf("printed\n%s", &out)
	}
	if table, err := os.ReadFile(hosts); err != nil || strings.Count(string(table), ",done\n") != 2*3*3 {
		t.Errorf("%v in\n%s", err, table)
	}
	if _, err := os.Stat(filepath.Join(dir, "two", "completion.svg")); err != nil {
		t.Error(err)
	}
}

func TestFileName(t *testing.T) {
	for name, want := range map[string]string{
		"zones-3x50":                     "zones-3x50",
		"table-20 layers[0].size=1.28GB": "table-20-layers0.size-1.28GB",
		"../../etc/passwd":               "-..-etc-passwd",
		"..":                             "scenario",
	} {
		if got := fileName(name); got != want {
			t.Errorf("%q is in %q, want %q", name, got, want)
		}
	}
}
