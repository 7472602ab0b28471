//go:build linux

package bench

import (
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
