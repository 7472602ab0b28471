package whole

import (
	"errors"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/netsim/spec"
)

func TestCheckNamesLineAndField(t *testing.T) {
	const zones = "zones: [{name: a, hosts: 4, seeds: 1}, {name: b, hosts: 1}]\n"
	for field, text := range map[string]string{
		"zones":                 "zones: [{name: a, hosts: 4000}]",
		"zones[0].name":         "zones: [{name: East, hosts: 4}]",
		"zones[0].unreachable":  "zones: [{name: a, hosts: 4, unreachable: 50%}]",
		"zones[0].limits":       "zones: [{name: a, hosts: 4, limits: {upload: 1MB/s}}]",
		"zones[0].host.up":      "zones: [{name: a, hosts: 4, host: {up: 0B/s}}]",
		"wan.pairs[0].rate":     zones + "wan: {pairs: [{a: a, b: b, rate: 1MB/s}]}",
		"origin.per_connection": zones + "origin: {per_connection: 1MB/s}",
		"network":               zones + "network: {loss: 1%}",
		"mesh.relays":           zones + "mesh: {relays: 2}",
		"swarm":                 zones + "swarm: {outstanding: 4}",
		"liars":                 zones + "liars: [{share: 10%, how: corrupt}]",
		"warm":                  zones + "warm: [{share: 10%}]",
		"pull.retry":            zones + "pull: {retry: 1s}",
		"faults[1].stop":        zones + "faults: [{kill: 10%}, {stop: 10%}]",
	} {
		t.Run(field, func(t *testing.T) {
			err := Check(parse(t, text))
			line := 4 + strings.Count(text, "\n")
			var bad *spec.Error
			if !errors.As(err, &bad) || *bad != (spec.Error{File: "x.yaml", Line: line, Field: field, Problem: bad.Problem}) {
				t.Errorf("error = %v, want one about line %d", err, line)
			}
		})
	}
}

func TestReadyScenariosCanBeRun(t *testing.T) {
	files, err := ready.ReadDir("scenarios")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		name := strings.TrimSuffix(f.Name(), ".yaml")
		runs, err := Find(name)
		if err != nil {
			t.Error(err)
		}
		for _, s := range runs {
			if err := Check(s); err != nil {
				t.Error(err)
			}
			if strings.Fields(s.Name)[0] != name || s.About == "" || !s.Goals.Given() {
				t.Errorf("%s needs the name of its file, an about text and goals", f.Name())
			}
		}
	}
}
