package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// Ctrl-C stops a demo at any time, and no process and no file is left.
func TestDemoStopsOnInterrupt(t *testing.T) {
	testkit.Long(t)
	for _, row := range []struct {
		name string
		args []string
		sign string // the signal is sent after an output line with this text
		ok   bool   // the exit code is 0
	}{
		{"while the mesh starts", []string{"--nodes", "4", "--size", "8MiB"}, "starting a registry", false},
		{"while it pulls", []string{"--nodes", "3", "--zones", "1", "--size", "512MiB"}, "pulled 25 %", false},
		{"while it is kept", []string{"--nodes", "2", "--zones", "1", "--size", "4MiB", "--keep"}, "docker pull", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			tmp := t.TempDir()
			cmd := exec.Command("meshd", append([]string{"demo"}, row.args...)...) // testscript puts this binary on PATH
			cmd.Env = append(os.Environ(), "TMPDIR="+tmp, "MESHD_SETUP_DIR="+tmp, "MESHD_MIRRORS_FROM="+tmp)
			out, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			cmd.Stdout, cmd.Stderr = w, w
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			w.Close()
			guard := time.AfterFunc(2*time.Minute, func() { _ = cmd.Process.Kill() })
			defer guard.Stop()
			var text bytes.Buffer
			for lines := bufio.NewScanner(out); lines.Scan(); {
				text.WriteString(lines.Text() + "\n")
				if row.sign != "" && strings.Contains(lines.Text(), row.sign) {
					row.sign = ""
					if err := cmd.Process.Signal(os.Interrupt); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := cmd.Wait(); (err == nil) != row.ok || row.sign != "" {
				t.Errorf("exit: %v, output:\n%s", err, &text)
			}
			entries, err := os.ReadDir(tmp)
			if err != nil || len(entries) > 0 {
				t.Errorf("left behind: %v, %v", entries, err)
			}
			if pids := mentioning(tmp); len(pids) > 0 {
				t.Errorf("processes left behind: %v", pids)
			}
		})
	}
}

// mentioning returns the processes whose command line contains the given text. It finds them on
// Linux only.
func mentioning(text string) []string {
	var found []string
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, f := range files {
		if data, err := os.ReadFile(f); err == nil && bytes.Contains(data, []byte(text)) {
			found = append(found, f)
		}
	}
	return found
}

// The nodes of the demo run on one machine, but each has its own name, and its peers know that name.
func TestDemoNodesHaveNamesOfTheirOwn(t *testing.T) {
	testkit.Long(t)
	tmp := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	cmd := exec.CommandContext(ctx, "meshd", "demo", "--nodes", "2", "--zones", "1", "--size", "1MiB", "--keep")
	cmd.Env = append(os.Environ(), "TMPDIR="+tmp, "MESHD_SETUP_DIR="+tmp, "MESHD_MIRRORS_FROM="+tmp)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait()
	})
	admin := ""
	for lines := bufio.NewScanner(out); admin == "" && lines.Scan(); {
		_, admin, _ = strings.Cut(strings.TrimSuffix(lines.Text(), "/v1/status"), " status ")
	}
	type named struct{ Host string }
	var self named
	var peers []named
	var fleet struct{ Hosts []named }
	for path, to := range map[string]any{"/v1/status": &self, "/v1/peers": &peers, "/v1/fleet": &fleet} {
		if err := testbed.GetJSON(ctx, http.DefaultClient, admin+path, to); err != nil {
			t.Fatal(err)
		}
	}
	const want = "{node-1} [{node-2}] [{node-1} {node-2}]"
	slices.SortFunc(fleet.Hosts, func(a, b named) int { return strings.Compare(a.Host, b.Host) })
	if got := fmt.Sprint(self, peers, fleet.Hosts); got != want {
		t.Errorf("the node, its peers and the fleet are %s, want %s", got, want)
	}
}
