package helm

import (
	"strings"
	"testing"
)

func TestSettingsOfSeedsReachTheConfiguration(t *testing.T) {
	for file, want := range map[string]bool{"examples/company.yaml": true, "examples/defaults.yaml": false} {
		text := strings.Join(strings.Fields(string(render(t, file, "v1.35.0"))), " ")
		for _, setting := range []string{"seed-private: disk", "seed-tunnel: true", "seed-tunnel-allow: - '*.storage.example'"} {
			if strings.Contains(text, setting) != want {
				t.Errorf("%s has %q: %v", file, setting, !want)
			}
		}
	}
}
