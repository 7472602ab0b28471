package get

import (
	"context"
	"errors"
	"io"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// silentNode is a Source that sends no byte. It may send a header.
type silentNode struct{ header bool }

func (silentNode) String() string { return "the node" }

func (s silentNode) Open(ctx context.Context, _ File, _ int64, _ string) (*Answer, error) {
	if !s.header || ctx.Err() != nil {
		return nil, hang(ctx)
	}
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	return &Answer{Body: r, Size: -1}, nil
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestOnlyHangingNodeIsLeft(t *testing.T) {
	for _, row := range []struct {
		name string
		node silentNode
		ping Ping
		left bool
	}{
		{"hangs before the header", silentNode{}, hang, true},
		{"hangs in the body", silentNode{header: true}, hang, true},
		{"waits for a slow server", silentNode{}, func(context.Context) error { return nil }, false},
		{"drains", silentNode{header: true}, func(context.Context) error { return syscall.ECONNREFUSED }, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j, server := newJob(t, gives([]byte("x"), "v1", 0))
				j.Sources = []Source{Watch(row.node, row.ping), server}
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				if err := j.Run(ctx); (err == nil) != row.left {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

func TestHostWithoutEgressReturnsToRestartedNode(t *testing.T) {
	data := sample(1, 1000)
	gone := func(int64, string) (*Answer, error) { return nil, unavailable(errors.New("gone")) }
	j, node := newJob(t, gives(data, "v1", 300), gone, gives(data, "v1", 0))
	_, server := newJob(t, fails(1, time.Microsecond))
	j.Sources = []Source{node, server}
	if err := j.Run(t.Context()); err != nil {
		t.Error(err)
	}
}

// pausedNode is a Source that sends one byte at once, and the other when it wakes up.
type pausedNode struct {
	silentNode
	wakes time.Time
}

func (p pausedNode) ping(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-time.After(time.Until(p.wakes)):
	}
	return ctx.Err()
}

func (p pausedNode) Open(ctx context.Context, _ File, _ int64, _ string) (*Answer, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	go func() {
		_, _ = io.WriteString(w, "a")
		err := p.ping(ctx)
		if err == nil {
			_, _ = io.WriteString(w, "b")
		}
		w.CloseWithError(err)
	}()
	return &Answer{Body: r, Size: 2}, nil
}

func TestPausedNodeIsAwaitedIfNoOtherSourceCanContinue(t *testing.T) {
	for name, piped := range map[string]bool{"pipe": true, "no egress": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j, server := newJob(t, fails(1, minRetryDelay))
				if piped {
					j.Target, j.Out, server.next[0] = "", io.Discard, gives([]byte("ab"), "v1", 0)
				}
				node := pausedNode{wakes: time.Now().Add(5 * time.Minute)}
				j.Sources = []Source{Watch(node, node.ping), server}
				must(t, j.Run(t.Context()))
			})
		})
	}
}
