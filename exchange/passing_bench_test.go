package exchange

import (
	"context"
	"io"
	"testing"
	"time"
)

// slowOrigin sends portions of 64 KiB, one every 10 ms: 6.5 MB/s, as over a link of 50 Mbit/s.
type slowOrigin struct{ *fakeOrigin }

func (o slowOrigin) Blob(ctx context.Context, q OriginRequest) (OriginBody, error) {
	body, err := o.fakeOrigin.Blob(ctx, q)
	if err == nil {
		body.ReadCloser = &slowBody{ReadCloser: body.ReadCloser, next: time.Now()}
	}
	return body, err
}

type slowBody struct {
	io.ReadCloser
	left int // of the portion
	next time.Time
}

func (b *slowBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		b.next = b.next.Add(10 * time.Millisecond)
		time.Sleep(time.Until(b.next))
		b.left = 64 << 10
	}
	n, err := b.ReadCloser.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

// BenchmarkPassingOn pulls a blob through a seed and five other nodes while a slow origin sends it, so that
// all pieces are passed on while they arrive. It reports the CPU time of all nodes for each GiB that
// their clients got. For a comparison with another commit, build both (go test -c) and run them in turn.
func BenchmarkPassingOn(b *testing.B) {
	const size, nodes = 32 << 20, 5
	var used time.Duration
	for i := 0; b.Loop(); i++ {
		data, d := content(size, byte(i))
		o := slowOrigin{newOrigin(data)}
		all := []*node{startNode(b, nodeConfig{zone: "a", seed: true, origin: o})}
		for range nodes {
			all = append(all, startNode(b, nodeConfig{zone: "a"}))
		}
		mesh(b, all...)
		before := cpu()
		pullAll(all[1:], want(d, size), data)
		used += cpu() - before
		for _, n := range all {
			n.stop()
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(used.Seconds()/float64(b.N)*float64(1<<30)/(nodes*size), "cpu-s/GiB")
}
