package exchange

import (
	"testing"
	"testing/synctest"
	"time"
)

// The list of pulls must not blame the registry or a peer for the time in the queue.
func TestWaitInTheQueueIsBooked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := simulatedMesh(t, nodeConfig{})[0]
		for i := range 24 {
			_, d := content(1+i, 62)
			defer n.AwaitTurn(t.Context(), want(d, 1), time.Hour)()
		}
		ctx, delivery := WithDelivery(t.Context())
		_, d := content(100, 62)
		defer n.AwaitTurn(ctx, want(d, 1), time.Second)()
		from, opened := delivery.Total()
		if waited := from[Supplier{Source: fromQueue}].Waited; waited != time.Second || time.Since(opened) != waited {
			t.Errorf("the client has waited for %v since %v", from, time.Since(opened))
		}
	})
}
