package exchange

import (
	"context"
	"testing"
)

// hasty is a client that hangs up as soon as it has got something.
type hasty struct {
	handle *Handle
	hangUp context.CancelFunc
}

func (c hasty) Write(p []byte) (int, error) {
	c.hangUp()
	<-c.handle.last.closed
	return len(p), nil
}

func TestClientThatHangsUpAfterTheLastByteHasGotAll(t *testing.T) {
	data, _ := content(4<<20, 55)
	r := startReceiver(t, data)
	r.storePieces(data, 0, 1)
	h := &Handle{x: r.Exchange, pull: r.pull, size: int64(len(data))}
	ctx, cancel := context.WithCancel(t.Context())
	if err := h.WriteRange(ctx, hasty{h, cancel}, 0, 100); err != nil {
		t.Error(err)
	}
}
