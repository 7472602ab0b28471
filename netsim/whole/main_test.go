package whole

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if err := SetLog("", ""); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// TestCommandLine is `make sim-whole`, which passes its arguments after those of the test binary.
func TestCommandLine(t *testing.T) {
	if flag.NArg() == 0 {
		t.Skip("runs the scenarios that `make sim-whole` names")
	}
	if err := Command(t, flag.Args(), os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, err)
		t.Fail()
	}
}
