package exchange

import (
	"io"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
)

// The bytes that a client has got count while it waits for the rest, and they count only once.
func TestDeliveryCountsBytesBeforeTheEnd(t *testing.T) {
	const size = 8<<20 + 5
	data, d := content(size, 33)
	o := newOrigin(data)
	release := o.holdAfter(3 << 20)
	n := startNode(t, nodeConfig{origin: o})
	ctx, delivery := WithDelivery(t.Context())
	h, err := n.Open(ctx, want(d, size))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	done := make(chan error, 1)
	go func() { done <- h.WriteRange(ctx, io.Discard, 0, -1) }()
	counted := func() (bytes int64) {
		from, _ := delivery.Total()
		for supplier, s := range from {
			if supplier.Source == fromOrigin {
				bytes += s.Bytes
			}
		}
		return bytes
	}
	testkit.Eventually(t, "the first bytes in the delivery", func() bool { return counted() >= 1<<20 })
	release()
	if err := <-done; err != nil || counted() != size {
		t.Errorf("%d of %d bytes count as the registry's, error %v", counted(), size, err)
	}
}
