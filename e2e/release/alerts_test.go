//go:build linux

package release

import (
	"os/exec"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Prometheus accepts the alert rules, and they fire for the series in testdata/alerts.yaml.
func TestAlertRules(t *testing.T) {
	t.Parallel()
	harness.NeedPrograms(t, "promtool")
	for _, args := range [][]string{
		{"check", "rules", "../../deploy/helm/meshd/monitoring/alerts.yaml"},
		{"test", "rules", "testdata/alerts.yaml"},
	} {
		if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}
