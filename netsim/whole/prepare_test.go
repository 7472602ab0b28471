package whole

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// preparedMbits is the rate of the hosts' links after prepare.
const preparedMbits = 10000

// prepare returns a run without a script, for tests that pull by themselves. Its registry has the
// images, and its hosts are in one zone. The caller starts the registry, and calls formMesh and
// cleanUp.
func prepare(t *testing.T, dir string, hosts int, images []*image) *run {
	const text = "name: x\nlayers: [{size: 1MB}]\nzones: [{name: a, hosts: %d}]\nhost: {up: %[2]dMbit/s, down: %[2]dMbit/s}\n"
	s, err := spec.Parse("x.yaml", fmt.Appendf(nil, text, hosts, preparedMbits))
	must(t, err)
	r := &run{scenario: s, script: vnet.NewScript(s), opts: Options{Progress: func(string) {}}, images: images}
	r.wiring = newWiring(s, r.script)
	r.registry = newRegistry(r.wiring.registry.Host, images)
	must(t, r.install(dir))
	return r
}

// pullImage pulls as containerd does, three blobs at a time.
func pullImage(t *testing.T, m *machine, img *image) error {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	p := &pull{client: m.client, mirror: m.config.Mirror.Addr, image: img, parallel: 3}
	return p.run(ctx)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
