package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	smallFrame = 4 << 10 // bytes up to which a frame is copied, so that it holds no large buffer
	readAhead  = 256     // frames that are read and not yet forwarded
)

// router moves packets between TUN devices as its fabric decides. Run starts the goroutines; any
// goroutine may call the other methods.
//
// The router takes the place of hardware that is never late. So its threads run before all others
// (prioritize), the Go runtime that wakes them runs before the nodes (yield), and it measures the
// delay that remains (lateness).
type router struct {
	devs  []io.ReadWriteCloser // each read and each write is one frame
	began time.Time
	in    chan frame
	free  sync.Pool // of *[maxFrame]byte

	mu      sync.Mutex
	fabric  *fabric
	late    time.Duration // by how much packets left too late, added up
	packets int64
}

// frame is the bytes that a device has given or is to get.
type frame struct {
	port int
	data []byte
}

func newRouter(f *fabric, devs []io.ReadWriteCloser) *router {
	r := &router{devs: devs, began: time.Now(), in: make(chan frame, readAhead), fabric: f}
	r.free.New = func() any { return new([maxFrame]byte) }
	return r
}

// Run forwards packets until ctx ends, then closes the devices.
func (r *router) Run(ctx context.Context) error {
	processors := runtime.GOMAXPROCS(0) // each goroutine with priority needs a processor of its own
	runtime.GOMAXPROCS(processors + len(r.devs) + 1)
	defer runtime.GOMAXPROCS(processors)
	g, ctx := errgroup.WithContext(ctx)
	for i := range r.devs {
		g.Go(func() error { return r.read(ctx, i) })
	}
	g.Go(func() error {
		defer func() {
			for _, d := range r.devs {
				_ = d.Close() // wakes the reader
			}
		}()
		r.forward(ctx)
		return nil
	})
	return g.Wait()
}

// prioritize lets the calling goroutine run before all ordinary threads of the machine, if that is
// allowed. The thread ends with the goroutine.
func prioritize() {
	runtime.LockOSThread()
	if unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1}, 0) != nil {
		_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), -20)
	}
}

// read reads frames from a device and passes them to forward.
func (r *router) read(ctx context.Context, from int) error {
	prioritize()
	for {
		buf := r.free.Get().(*[maxFrame]byte)
		n, err := r.devs[from].Read(buf[:])
		if errors.Is(err, os.ErrClosed) || ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read from a TUN device: %w", err)
		}
		data := buf[:n]
		if n <= smallFrame {
			data = slices.Clone(data)
			r.free.Put(buf)
		}
		select {
		case r.in <- frame{from, data}:
		case <-ctx.Done():
			return nil
		}
	}
}

// release takes back the buffer of a frame that has arrived or is lost.
func (r *router) release(data []byte) {
	if len(data) > smallFrame {
		r.free.Put((*[maxFrame]byte)(data[:maxFrame]))
	}
}

// forward passes frames through the fabric and writes those that arrive.
func (r *router) forward(ctx context.Context) {
	prioritize()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var arrived []frame
	for {
		select {
		case <-ctx.Done():
			return
		case f := <-r.in:
			r.offer(f)
		case <-timer.C:
		}
		arrived = r.advance(arrived[:0])
		for _, f := range arrived {
			_, _ = r.devs[f.port].Write(f.data) // what the kernel refuses is lost, as on a network
			r.release(f.data)
		}
		timer.Reset(r.untilNext())
	}
}

// offer passes a frame to the fabric, and then all others that are waiting.
func (r *router) offer(f frame) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Since(r.began)
	for {
		head, ok := parseFrame(f.data)
		to := 0
		if ok {
			to, ok = port(head.dst, r.fabric.zones)
		}
		if !ok || to == f.port || !r.fabric.offer(now, f.port, to, head, f.data) {
			r.release(f.data)
		}
		select {
		case f = <-r.in:
		default:
			return
		}
	}
}

// advance appends the frames that have arrived by now to a list.
func (r *router) advance(arrived []frame) []frame {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Since(r.began)
	r.fabric.advance(now, func(to int, p *packet) {
		if to < 0 {
			r.release(p.data)
			return
		}
		r.late += now - p.at
		r.packets++
		arrived = append(arrived, frame{to, p.data})
	})
	return arrived
}

// untilNext returns the time until the next frame is due.
func (r *router) untilNext() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ok := r.fabric.next()
	if !ok {
		return time.Hour
	}
	return max(at-time.Since(r.began), 0)
}

// change calls f with the router's fabric. No other goroutine uses the fabric during the call.
func (r *router) change(f func(*fabric)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r.fabric)
}

// lateness returns by how much packets left later than the fabric decided, as the mean of all
// packets.
func (r *router) lateness() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.late / time.Duration(max(r.packets, 1))
}

// traffic returns the traffic into each port so far.
func (r *router) traffic() []count {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]count(nil), r.fabric.counts...)
}
