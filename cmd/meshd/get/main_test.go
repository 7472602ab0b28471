package get

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/e2e/testkit"
)

func TestMain(m *testing.M) {
	testkit.ShareNoConnections()
	goleak.VerifyTestMain(m)
}
