package netsim

import (
	"errors"
	"testing"

	"github.com/meshd-project/meshd/netsim/spec"
)

func TestSimulatorRefusesWhatNeedsWholeNodes(t *testing.T) {
	const least = "name: x\nzones: [{name: a, hosts: 4}]\nlayers: [{size: 1MB}]\n"
	for field, text := range map[string]string{
		"pull.own":              "pull: {own: true}",
		"faults[0].restart":     "faults: [{at: 1s, restart: 50%}]",
		"seed_host.connections": "seed_host: {connections: 5}",
	} {
		s, err := spec.Parse("x.yaml", []byte(least+text))
		if err == nil {
			_, err = Run(t.Context(), s, Options{})
		}
		var bad *spec.Error
		if !errors.As(err, &bad) || bad.Field != field || bad.Line != 4 {
			t.Errorf("%s: error = %v, want one about that field in line 4", field, err)
		}
	}
}
