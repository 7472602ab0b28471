package netsim

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/meshd-project/meshd/netsim/spec"
)

// ready holds the ready-made scenarios.
//
//go:embed scenarios/*.yaml
var ready embed.FS

// Ready returns the names of the ready-made scenarios, sorted.
func Ready() []string {
	files, err := ready.ReadDir("scenarios")
	if err != nil {
		panic(err) // they are compiled in
	}
	var names []string
	for _, f := range files {
		names = append(names, strings.TrimSuffix(f.Name(), ".yaml"))
	}
	return names
}

// Find is like spec.Expand, but also takes the name of a ready-made scenario. For a file with the same
// name write a path: "./table-20".
func Find(name string) ([]*spec.Scenario, error) {
	text, err := ready.ReadFile("scenarios/" + name + ".yaml")
	if err == nil {
		return spec.ExpandText(name+".yaml", text)
	}
	runs, err := spec.Expand(name)
	if errors.Is(err, fs.ErrNotExist) && !strings.ContainsAny(name, "/.") {
		return nil, fmt.Errorf("%q is neither a file nor a ready-made scenario: %w", name, fs.ErrNotExist)
	}
	return runs, err
}
