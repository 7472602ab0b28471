package exchange

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/pace"
)

// The times of all threads are added up. A thread that has just ended, and a system that tells nothing, do no harm.
func TestProcessorTime(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"1": "1000000000 2000000000 7\n", "2": "0 500000000 1\n", "3": ""} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name, "schedstat"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if used, waited := processorTime(dir); used != time.Second || waited != 2500*time.Millisecond {
		t.Errorf("used %v and waited %v, want 1s and 2.5s", used, waited)
	}
	if used, waited := processorTime(filepath.Join(dir, "none")); used+waited != 0 {
		t.Errorf("%v without a folder", used+waited)
	}
}

func TestWorkCountsOnlyIfProcessorsAreScarce(t *testing.T) {
	for _, row := range []struct {
		name                      string
		used, waited, machineLoad float64
		processors                int
		want                      time.Duration
	}{
		{"a fast pull on a large, idle host", 3, 0.1, 0.1, 64, 0},
		{"a small host with room", 0.3, 0.2, 0.4, 2, 0},
		{"others fill the machine", 0.25, 0.25, 0.95, 64, 500 * time.Millisecond},
		{"the process fills its processors", 2, 0, 0.1, 2, 2 * time.Second},
		{"a quota makes it wait", 0.125, 0.875, 0.1, 2, time.Second},
		{"the system tells nothing", 0, 0, 1, 2, 0},
	} {
		u := usage{used: row.used, waited: row.waited, loaded: row.machineLoad, passed: 1}
		if got := u.work(row.processors); got != row.want {
			t.Errorf("%s: %v, want %v", row.name, got, row.want)
		}
	}
}

func TestMachineLoad(t *testing.T) {
	path := filepath.Join(t.TempDir(), "stat")
	old := machineTicks{all: 100, idle: 50}
	for _, row := range []struct {
		name, text string
		want       float64
	}{
		{"stolen time counts, that of guests only once", "cpu  50 0 20 125 0 0 0 5 40 0\ncpu0 1 1 1 1\n", 0.25},
		{"a sandbox tells zeros", "cpu  0 0 0 0 0 0 0 0 0 0\n", 1},
		{"the file is empty", "", 1},
	} {
		if err := os.WriteFile(path, []byte(row.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := readMachineTicks(path).loadSince(old); got != row.want {
			t.Errorf("%s: load %v, want %v", row.name, got, row.want)
		}
	}
}

// The core is told the lower one of the two limits that apply to what a node reads from registries.
func TestCoreKnowsLimits(t *testing.T) {
	for _, row := range []struct{ download, origin, want int64 }{{0, 0, 0}, {5, 0, 5}, {0, 7, 7}, {5, 7, 5}, {9, 7, 7}} {
		x := &Exchange{cfg: Config{Limits: pace.NewLimits(row.download, 0, row.origin, 0)}, loop: eventLoop{start: time.Now()}}
		x.loop.start = x.loop.start.Add(-time.Minute)
		if ev, due := x.measureHost(); !due || ev.Limit != row.want {
			t.Errorf("%+v: limit %d, due %v", row, ev.Limit, due)
		}
		if _, due := x.measureHost(); due {
			t.Error("measured again at once")
		}
	}
}
