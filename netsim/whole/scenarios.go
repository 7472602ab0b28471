package whole

import (
	"embed"

	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/spec"
)

// ready holds the scenarios for whole nodes. They are apart from those of package netsim, because their
// goals are not for the simulator.
//
//go:embed scenarios/*.yaml
var ready embed.FS

// Find is like netsim.Find, but also takes the name of a scenario for whole nodes.
func Find(name string) ([]*spec.Scenario, error) {
	text, err := ready.ReadFile("scenarios/" + name + ".yaml")
	if err != nil {
		return netsim.Find(name)
	}
	runs, err := spec.ExpandText(name+".yaml", text)
	var all []*spec.Scenario
	for _, s := range runs {
		all = append(all, (*spec.Scenario)(s))
	}
	return all, err
}
