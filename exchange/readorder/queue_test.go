package readorder

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// registry sends in virtual time. Its connections have no buffers, so a response that waits gets nothing.
type registry struct {
	link, perConnection float64 // bytes a second
	sending             atomic.Int64
}

func (r *registry) Read(p []byte) (int, error) {
	n := min(len(p), 64<<10)
	defer r.sending.Add(-1)
	r.sending.Add(1)
	time.Sleep(time.Nanosecond) // for the others that begin now
	rate := min(r.perConnection, r.link/float64(r.sending.Load()))
	time.Sleep(time.Duration(float64(n) / rate * float64(time.Second)))
	return n, nil
}

// outcome is how reading some responses went, with times in seconds.
type outcome struct {
	ended       []float64
	longestWait time.Duration
}

func readAll(t *testing.T, fetches []swarm.FetchOrigin, body func(i int) io.Reader) outcome {
	out := outcome{ended: make([]float64, len(fetches))}
	synctest.Test(t, func(t *testing.T) {
		var queues Queues
		var mu sync.Mutex
		var readers sync.WaitGroup
		began := time.Now()
		for i, f := range slices.Backward(fetches) {
			r := queues.Add(f, body(i), &Socket{})
			readers.Go(func() {
				defer r.End()
				piece := make([]byte, swarm.MinPieceSize)
				for range f.Count {
					asked := time.Now()
					r.AwaitTurn(t.Context(), func(swarm.Event) {})
					mu.Lock()
					out.longestWait = max(out.longestWait, time.Since(asked))
					mu.Unlock()
					_, _ = io.ReadFull(r, piece)
				}
				out.ended[i] = time.Since(began).Seconds()
			})
		}
		readers.Wait()
		if len(queues.byImage) > 0 {
			t.Error("an image without responses is remembered")
		}
	})
	return out
}

func (r *registry) body(int) io.Reader { return r }

func layers(n int, pieces uint32) (list []swarm.FetchOrigin) {
	for i := range n {
		list = append(list, swarm.FetchOrigin{
			Digest: digest.FromString(fmt.Sprint(i)), Count: pieces, MayWait: true, Layer: swarm.Layer{Number: uint16(i + 1)},
		})
	}
	return list
}

func TestWhatGoesFirstOnAFullLink(t *testing.T) {
	for name, row := range map[string]struct {
		change  func(i int, f *swarm.FetchOrigin)
		ordered bool
	}{
		"layers": {func(int, *swarm.FetchOrigin) {}, true},
		"runs of one file": {func(i int, f *swarm.FetchOrigin) {
			f.Digest, f.Layer, f.First = "file", swarm.Layer{}, swarm.PieceIndex(64*i)
		}, true},
		"shards":            {func(_ int, f *swarm.FetchOrigin) { f.Layer = swarm.Layer{} }, false},
		"other images":      {func(i int, f *swarm.FetchOrigin) { f.Layer.Image = uint32(i) }, false},
		"what may not wait": {func(_ int, f *swarm.FetchOrigin) { f.MayWait = false }, false},
	} {
		fetches := layers(3, 64)
		for i := range fetches {
			row.change(i, &fetches[i])
		}
		out := readAll(t, fetches, (&registry{link: 25e6, perConnection: 1e9}).body)
		inOrder := out.ended[0] < 0.5*out.ended[2] && out.ended[1] < 0.8*out.ended[2]
		if inOrder != row.ordered || (out.longestWait > 0) != row.ordered {
			t.Errorf("%s: %+v", name, out)
		}
	}
}

// Whatever limits the registry, the order costs little time and keeps every response moving.
func TestOrderCostsLittle(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		r := &registry{link: 1e6 * float64(2+random.IntN(200)), perConnection: 1e6 * float64(1+random.IntN(100))}
		fetches := layers(2+random.IntN(7), 10+random.Uint32N(120))
		out := readAll(t, fetches, r.body)
		each := min(r.perConnection, r.link/float64(len(fetches)))
		unordered := float64(fetches[0].Count) * swarm.MinPieceSize / each
		if slices.Max(out.ended) > unordered/enough+0.5 || out.longestWait > swarm.MaxLayerWait+sampleInterval {
			t.Errorf("seed %d, link %g, connection %g: %+v; without order %.2f s", seed, r.link, r.perConnection, out, unordered)
		}
	}
}

// hanging is a response that stops for a minute after some reads.
type hanging struct {
	io.Reader
	reads int
}

func (h *hanging) Read(p []byte) (int, error) {
	h.reads--
	if h.reads == 0 {
		time.Sleep(time.Minute)
	}
	return h.Reader.Read(p)
}

func TestLowestLayerThatHangsHoldsUpNoOther(t *testing.T) {
	r := &registry{link: 25e6, perConnection: 1e9}
	bodies := []io.Reader{&hanging{r, 256}, r, r}
	out := readAll(t, layers(3, 64), func(i int) io.Reader { return bodies[i] })
	if out.ended[2] > 4 {
		t.Errorf("%+v; the link needs 3.4 s", out)
	}
}

// waitingResponse returns the second of two responses, of which only the first is read.
func waitingResponse(queues *Queues) (last *Response) {
	for i, f := range layers(2, 64) {
		f.Fetch = uint64(i)
		last = queues.Add(f, nil, &Socket{})
	}
	last.queue.width = width{phase: readingOne, measureAt: time.Now().Add(time.Hour)}
	return last
}

func timeOf(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func TestWaitEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := waitingResponse(&Queues{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if waited := timeOf(func() { r.AwaitTurn(ctx, func(swarm.Event) {}) }); waited != time.Millisecond {
			t.Errorf("waited for %v", waited)
		}
	})
}

func TestCoreEndsTheWaitForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queues Queues
		r := waitingResponse(&queues)
		await := func() {
			r.AwaitTurn(t.Context(), func(ev swarm.Event) { queues.Resume(ev.(swarm.OriginDeferred).Fetch) })
		}
		for range 2 {
			first, second := timeOf(await), timeOf(await)
			if first != 2*sampleInterval || second != 0 {
				t.Errorf("two pieces waited for %v and %v", first, second)
			}
			time.Sleep(swarm.MaxLayerWait)
		}
	})
}
