package hub

import (
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
)

func TestMain(m *testing.M) {
	testkit.ShareNoConnections()
	m.Run()
}
