//go:build linux

package release

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Prometheus evaluates the dashboard's queries, and they have the results in testdata/dashboard.yaml.
// For that, each query becomes a recording rule with the label panel.
func TestDashboardQueries(t *testing.T) {
	t.Parallel()
	harness.NeedPrograms(t, "promtool")
	text, err := os.ReadFile("../../deploy/helm/meshd/monitoring/dashboard.json")
	harness.Must(t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ RefID, Expr string }
		}
	}
	harness.Must(t, json.Unmarshal(text, &dashboard))
	variables := strings.NewReplacer("$__range", "1h", "$__rate_interval", "5m", "$instance", ".*")
	var rules []any
	for _, panel := range dashboard.Panels {
		for _, query := range panel.Targets {
			rules = append(rules, map[string]any{
				"record": "query_" + query.RefID, "expr": variables.Replace(query.Expr), "labels": map[string]string{"panel": panel.Title},
			})
		}
	}
	text, err = json.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboard", "rules": rules}}})
	harness.Must(t, err)
	dir := t.TempDir()
	harness.Must(t, os.WriteFile(filepath.Join(dir, "rules.json"), text, 0o600))
	text, err = os.ReadFile("testdata/dashboard.yaml")
	harness.Must(t, err)
	tests := filepath.Join(dir, "tests.yaml")
	harness.Must(t, os.WriteFile(tests, text, 0o600))
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", tests).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
