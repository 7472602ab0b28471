package exchange

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/opencontainers/go-digest"
)

// firstRun is how many bytes of a blob the node of stalledDownload asks for in its first request.
const firstRun = 2 << 20

// stalledDownload has a client request all of a blob from a new node. The origin's first response stops
// half-way until the test calls resume, so the node cannot check the blob's digest before that.
func stalledDownload(t *testing.T, o *fakeOrigin, data []byte) (n *node, resume func()) {
	gate := make(chan struct{})
	o.gate, o.before = gate, firstRun/2
	shortRuns := func(c *Config) { c.Swarm.StripeBytes, c.Swarm.RunBytes = firstRun, firstRun }
	n = simulatedMesh(t, nodeConfig{origin: &gatedStart{o}, edit: shortRuns})[0]
	h, err := n.Open(t.Context(), want(digest.FromBytes(data), int64(len(data))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return n, func() { close(gate) }
}

// gatedStart is an origin whose gate holds up only the response that begins at byte 0.
type gatedStart struct{ *fakeOrigin }

func (o *gatedStart) Blob(ctx context.Context, q OriginRequest) (OriginBody, error) {
	body, err := o.fakeOrigin.Blob(ctx, q)
	if err == nil && q.Off > 0 {
		body.ReadCloser.(*fakeBody).gate = nil
	}
	return body, err
}

// containerd 2 requests the rest of a layer from byte 0 and from several later offsets, and hangs up
// when it has its part of each response. The node may have sent all of the response by then.
func TestLaterPartsOfADownloadAreNoRetries(t *testing.T) {
	const size, parts = firstRun + 3<<20 + 100, 6
	data, d := content(size, 115)
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				n, resume := stalledDownload(t, o, data)
				rng := rand.New(rand.NewPCG(seed, 0))
				length := 300_000 + rng.Int64N(300_000)
				for _, i := range rng.Perm(parts) {
					off := firstRun + int64(i)*length
					n.pullPart(t, data, d, off, size-off, true)
				}
				resume()
				n.mustPull(want(d, size), data)
				if sent := o.sent.Load(); sent != size {
					t.Errorf("the origin sent %d bytes, want %d", sent, size)
				}
			})
		})
	}
}

func TestRetryBesideAWholeDownloadGetsTheRightRange(t *testing.T) {
	const size, off = firstRun + 8<<20, firstRun
	data, d := content(size, 116)
	synctest.Test(t, func(t *testing.T) {
		o := newOrigin(data)
		o.badAt = off + 7
		n, _ := stalledDownload(t, o, data)
		for try, wantRight := range []bool{false, true} {
			got, err := n.readRange(d, size, off, size-off)
			if right := err == nil && bytes.Equal(got, data[off:]); right != wantRight {
				t.Fatalf("try %d: right bytes: %v, error: %v", try+1, right, err)
			}
		}
	})
}
