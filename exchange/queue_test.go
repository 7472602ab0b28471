package exchange

import (
	"testing"
	"testing/synctest"
	"time"
)

// The list of pulls must not blame the registry or a peer for the time in the queue.
func TestWaitInTheQueueIsBooked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const maxWait = time.Second / 2
		n := simulatedMesh(t, nodeConfig{})[0]
		for i := range 32 {
			_, d := content(1+i, 62)
			defer n.AwaitTurn(t.Context(), want(d, 1), time.Hour)()
		}
		ctx, delivery := WithDelivery(t.Context())
		_, d := content(100, 62)
		defer n.AwaitTurn(ctx, want(d, 1), maxWait)()
		from, opened := delivery.Total()
		if waited := from[Supplier{Source: fromQueue}].Waited; waited != maxWait || time.Since(opened) != waited {
			t.Errorf("the client has waited for %v since %v", from, time.Since(opened))
		}
	})
}
