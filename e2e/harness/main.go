package harness

import (
	"flag"
	"os"
	"testing"

	"github.com/meshd-project/meshd/e2e/table"
	"github.com/meshd-project/meshd/e2e/testkit"
)

// samples matches the end-to-end tests that `make test` runs. They need neither root nor an
// installed program. The Makefile has the same pattern, to leave them out of the other targets.
const samples = "^TestSample"

// Main runs the tests of a package and prints the table of benchmark results. Each package of
// end-to-end tests calls it from TestMain. Unless the flag -run names tests, it runs only samples.
func Main(m *testing.M) {
	// Most tests wait for processes, so more of them than there are processors run at a time. The flag
	// -parallel overrides this.
	_ = flag.Set("test.parallel", "4")
	flag.Parse()
	if !testkit.Named() {
		_ = flag.Set("test.run", samples)
	}
	testkit.ShareNoConnections()
	code := m.Run()
	table.Print(os.Stderr)
	os.Exit(code)
}
