package sockets

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"
)

func TestAttemptThatHangsDoesNotHoldUpTheNext(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	c, i, err := First(t.Context(), 3, time.Millisecond, func(ctx context.Context, i int) (net.Conn, error) {
		switch i {
		case 0:
			<-ctx.Done()
			return nil, ctx.Err()
		case 1:
			return nil, errors.New("refused")
		}
		return near, nil
	})
	if c != near || i != 2 || err != nil {
		t.Errorf("got attempt %d, %v", i, err)
	}
}
