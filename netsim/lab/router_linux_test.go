package lab

import (
	"context"
	"encoding/binary"
	"io"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// device is a TUN device with the test in the role of the kernel.
type device struct {
	in   chan []byte // frames from the kernel
	out  chan []byte // frames to it
	once sync.Once
	gone chan struct{}
}

func newDevice() *device {
	return &device{in: make(chan []byte, 100), out: make(chan []byte, 100), gone: make(chan struct{})}
}

func (d *device) Read(buf []byte) (int, error) {
	select {
	case f := <-d.in:
		return copy(buf, f), nil
	case <-d.gone:
		return 0, os.ErrClosed
	}
}

func (d *device) Write(f []byte) (int, error) {
	d.out <- append([]byte(nil), f...)
	return len(f), nil
}

func (d *device) Close() error { d.once.Do(func() { close(d.gone) }); return nil }

// startRouter runs a router with fake devices in a synctest bubble. stop ends it and waits for its
// goroutines.
func startRouter(t *testing.T, text string) (r *router, devs []*device, stop func()) {
	t.Helper()
	f := testFabric(t, text)
	var all []io.ReadWriteCloser
	for range f.zones + 1 {
		d := newDevice()
		devs, all = append(devs, d), append(all, d)
	}
	r = newRouter(f, all)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	return r, devs, func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

// The router delivers packets to the zone of their destination, unchanged, in order and after half
// a round trip. Those without a valid address are dropped.
func TestRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, devs, stop := startRouter(t, twoZones)
		defer stop()
		began := time.Now()
		first, second := ipv4(addrA, addrB, ipTCP, 20, 0, tcp(32, 100)), ipv4(addrA, addrB, ipTCP, 20, 0, tcp(32, 200))
		binary.BigEndian.PutUint16(first[20:], dataPort)
		binary.BigEndian.PutUint16(second[22:], registryPort)
		first, second = framed(first, 0), framed(second, 0)
		devs[zoneA].in <- []byte("not a packet")
		devs[zoneA].in <- framed(ipv4(addrA, [4]byte{192, 168, 1, 1}, ipTCP, 20, 0, tcp(20, 1)), 0)
		devs[zoneA].in <- framed(ipv4(addrA, addrA, ipTCP, 20, 0, tcp(20, 1)), 0) // of its own zone
		devs[zoneA].in <- first
		devs[zoneA].in <- second
		for _, want := range [][]byte{first, second} {
			if got := <-devs[zoneB].out; string(got) != string(want) {
				t.Errorf("got %d bytes, want %d", len(got), len(want))
			}
		}
		if took := time.Since(began); took < 15*time.Millisecond || took > 16*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		if got := r.traffic()[zoneB]; got.payload != 300 || got.packets != 300+2*52 {
			t.Errorf("counted %+v", got)
		}
		time.Sleep(time.Second)
		if n := len(devs[zoneB].out) + len(devs[zoneA].out) + len(devs[zoneC].out); n > 0 {
			t.Errorf("%d packets more came out", n)
		}
		r.change(func(f *fabric) { f.cut(zoneB, true) })
		devs[zoneA].in <- first
		time.Sleep(time.Second)
		if n := len(devs[zoneB].out); n > 0 {
			t.Error("the cut let a packet through")
		}
	})
}

// The router limits the rate of a pipe, however much is offered.
func TestRouterLimitsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, devs, stop := startRouter(t, twoZones) // 1 MB/s out of each zone
		defer stop()
		came := 0
		for began := time.Now(); time.Since(began) < time.Second; time.Sleep(500 * time.Microsecond) {
			devs[zoneA].in <- framed(ipv4(addrA, addrB, ipTCP, 20, 0, tcp(20, 960)), 0) // 2 MB/s
			for len(devs[zoneB].out) > 0 {
				<-devs[zoneB].out
				came++
			}
		}
		if came < 970 || came > 990 { // of 1000 in a second, 15 ms under way
			t.Errorf("%d packets came out in a second", came)
		}
		r.change(func(f *fabric) {
			if f.dropped < 850 || f.dropped > 950 { // a tenth of a second waits
				t.Errorf("%d packets were dropped", f.dropped)
			}
		})
	})
}

// A run of segments stays whole, but takes the time of all its packets. Its buffer is not used again
// while it is on its way.
func TestRouterForwardsRunsOfSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, devs, stop := startRouter(t, twoZones) // 1 MB/s out of each zone, 2 MB/s in
		defer stop()
		began := time.Now()
		var runs [][]byte
		for i := range 3 {
			run := framed(ipv4(addrA, addrB, ipTCP, 20, 0, tcp(32, 20*948)), 948)
			run[len(run)-1] = byte(i)
			runs = append(runs, run)
			devs[zoneA].in <- run
		}
		for i, want := range runs {
			if got := <-devs[zoneB].out; string(got) != string(want) {
				t.Errorf("run %d has changed", i)
			}
		}
		if took, want := time.Since(began), (3*20+15+10)*time.Millisecond; took != want {
			t.Errorf("it took %v, want %v", took, want)
		}
		if got := r.traffic()[zoneB].packets; got != 60*1000 {
			t.Errorf("counted %d bytes", got)
		}
	})
}
