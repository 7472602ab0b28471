package zonesource

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/node/mesh/topology"
)

func TestFindPrefersFlagThenSourceThenSavedZone(t *testing.T) {
	labels := filepath.Join(t.TempDir(), "labels")
	if err := os.WriteFile(labels, []byte(`topology.kubernetes.io/zone="fra7"`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name, flag, from, saved string
		want                    Zone
		problem                 string
	}{
		{"nothing", "", "", "", Zone{Name: "default", Source: "none"}, ""},
		{"flag", "fra1", "file:" + labels, "fra2\n", Zone{Name: "fra1", Source: "flag"}, ""},
		{"label file", "", "file:" + labels, "fra2\n", Zone{Name: "fra7", Source: "file"}, ""},
		{"missing label file", "", "file:/none", "", Zone{Name: "default", Source: "none"}, "/none"},
		{"missing label file, saved zone", "", "file:/none", "fra2\n", Zone{Name: "fra2", Source: "inferred"}, "/none"},
		{"saved zone", "", "", "fra2\n", Zone{Name: "fra2", Source: "inferred"}, ""},
		{"damaged saved zone", "", "", "Not A Zone", Zone{Name: "default", Source: "none"}, ""},
		{"reserved saved zone", "", "", "default", Zone{Name: "default", Source: "none"}, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "zone")
			if row.saved != "" {
				if err := os.WriteFile(file, []byte(row.saved), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			got := Find(t.Context(), row.flag, row.from, file)
			if !strings.Contains(got.Problem, row.problem) || (got.Problem == "") != (row.problem == "") {
				t.Errorf("problem %q, want %q", got.Problem, row.problem)
			}
			if got.Problem = ""; got != row.want {
				t.Errorf("got %+v, want %+v", got, row.want)
			}
		})
	}
}

func TestZoneWarningConcernsConfiguredZonesOnly(t *testing.T) {
	zones := []topology.Zone{
		{Name: "fra1", Members: 3, Measured: 3, Median: 80 * time.Millisecond},
		{Name: "fra2", Members: 3, Measured: 3, Median: time.Millisecond},
	}
	if got := (Zone{Name: "fra1", Source: Flag}).Warning(zones); !strings.Contains(got, "fra2") || !strings.Contains(got, "80ms") {
		t.Errorf("got %q", got)
	}
	for _, z := range []Zone{{Name: "fra1", Source: Inferred}, {Name: "fra2", Source: Flag}} {
		if got := z.Warning(zones); got != "" {
			t.Errorf("%+v: got %q", z, got)
		}
	}
}
