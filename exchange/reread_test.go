package exchange

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// rangeClient reads the bytes from off up to end, in ranges of one length.
type rangeClient struct {
	off, end, length int64
	atOnce           int
}

// try reports whether all ranges were complete and right.
func (c rangeClient) try(n *node, data []byte) bool {
	d := digest.FromBytes(data)
	var wrong atomic.Bool
	var wg sync.WaitGroup
	places := make(chan struct{}, c.atOnce)
	for off := c.off; off < c.end; off += c.length {
		places <- struct{}{}
		wg.Go(func() {
			want := data[off:min(off+c.length, c.end)]
			got, err := n.readRange(d, len(data), off, int64(len(want)))
			if err != nil || !bytes.Equal(got, want) {
				wrong.Store(true)
			}
			<-places
		})
	}
	wg.Wait()
	return !wrong.Load()
}

func TestRetryGetsTheRightRange(t *testing.T) {
	const size = 3 << 20
	data, _ := content(size, 110)
	lazy := rangeClient{badByte, badByte + 10, 10, 1}
	resumed := rangeClient{600_000, size, size, 1}
	parallel := rangeClient{600_000, size, 300_000, 3}
	for name, row := range map[string]struct {
		first, retry rangeClient
		seed         bool
		pause        time.Duration
	}{
		"lazy":                     {first: lazy, retry: lazy},
		"lazy, through a seed":     {first: lazy, retry: lazy, seed: true},
		"lazy, a day later":        {first: lazy, retry: lazy, pause: 24 * time.Hour},
		"lazy, in a longer range":  {first: lazy, retry: rangeClient{badByte - 5, badByte + 900_000, size, 1}},
		"resumed, minutes later":   {first: resumed, retry: resumed, pause: 3 * time.Minute},
		"parallel":                 {first: parallel, retry: parallel},
		"parallel, through a seed": {first: parallel, retry: parallel, seed: true},
		"cut in another way":       {first: parallel, retry: rangeClient{600_000, size, 1 << 20, 1}},
		"resumed at a later byte":  {first: resumed, retry: rangeClient{900_000, size, size, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				o.badAt = badByte
				nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: o}, nodeConfig{origin: o, seed: row.seed})
				if row.first.try(nodes[0], data) || row.first.try(nodes[1], data) {
					t.Fatal("the bad range did not reach both hosts")
				}
				time.Sleep(row.pause)
				for _, host := range []int{1, 1, 0, 0} {
					if !row.retry.try(nodes[host], data) {
						t.Errorf("a retry on host %d is wrong too", host)
					}
				}
				for _, n := range nodes {
					if q := n.Status().Quarantined; len(q) > 0 {
						t.Errorf("quarantined: %v", q)
					}
				}
			})
		})
	}
}

func TestRepeatedRangeCostsItsBytesOnce(t *testing.T) {
	data, d := content(2<<20, 111)
	for name, row := range map[string]struct {
		verified bool
		sent     int64
	}{
		"unverified":           {sent: swarm.MinPieceSize + 10},
		"from a verified copy": {verified: true, sent: 2 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: o})
				if row.verified {
					nodes[1].mustPull(want(d, int64(len(data))), data)
					synctest.Wait()
				}
				for _, pause := range []time.Duration{0, 0, time.Minute, 0, 0} {
					nodes[0].pullPart(t, data, d, 100, 10, true)
					time.Sleep(pause)
				}
				nodes[1].pullPart(t, data, d, 100, 10, true)
				if sent := o.sent.Load(); sent != row.sent {
					t.Errorf("the origin sent %d bytes, want %d", sent, row.sent)
				}
			})
		})
	}
}

func TestOnlyAnotherProbeRepeatsAProbe(t *testing.T) {
	data, d := content(2<<20, 115)
	for name, row := range map[string]struct {
		lengths []int64
		again   int64
	}{
		"a probe and the first range": {[]int64{2, 100}, 0},
		"a retry of that range":       {[]int64{2, 100, 100}, 100},
		"a retry of the probe":        {[]int64{2, 2}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				n := simulatedMesh(t, nodeConfig{origin: o})[0]
				for _, length := range row.lengths {
					n.pullPart(t, data, d, 0, length, true)
					time.Sleep(time.Second) // on the virtual clock, for the rest of the piece
				}
				if again := o.sent.Load() - swarm.MinPieceSize; again != row.again {
					t.Errorf("the origin sent %d bytes again, want %d", again, row.again)
				}
			})
		})
	}
}

func TestRepeatedRangeInAnOutage(t *testing.T) {
	data, d := content(2<<20, 112)
	for name, fail := range map[string]func(*fakeOrigin){
		"refused":    func(o *fakeOrigin) { o.fail = io.ErrClosedPipe },
		"silent":     func(o *fakeOrigin) { o.gate = make(chan struct{}) },
		"trickles":   func(o *fakeOrigin) { o.slow = time.Minute },
		"breaks off": func(o *fakeOrigin) { o.cut = 600_000 },
		"no ranges":  func(o *fakeOrigin) { o.noRange = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				n := simulatedMesh(t, nodeConfig{origin: o})[0]
				n.pullPart(t, data, d, 0, 1<<20, true)
				synctest.Wait()
				fail(o)
				began := time.Now()
				for range 3 {
					n.pullPart(t, data, d, 0, 1<<20, true)
				}
				took := time.Since(began)
				time.Sleep(lateRereadTimeout) // on the virtual clock
				synctest.Wait()
				if took > 2*time.Second || o.open.Load() != 0 {
					t.Errorf("three reads took %v on the virtual clock, %d responses are open", took, o.open.Load())
				}
			})
		})
	}
}

func TestBadResponseToARepeatedRangeChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(3<<20, 113)
		o := newOrigin(data)
		n := simulatedMesh(t, nodeConfig{origin: o})[0]
		n.pullPart(t, data, d, badByte, 10, true)
		o.badAt = badByte
		for range 2 {
			n.pullPart(t, data, d, badByte, 10, true)
		}
		if sent := o.sent.Load(); sent != swarm.MinPieceSize+2*10 {
			t.Errorf("the origin sent %d bytes", sent)
		}
	})
}

// Clients that ask at the same time repeat nothing. One read again settles it for later ones.
func TestOnlyLaterRequestsAreRepeats(t *testing.T) {
	for _, kind := range []fetch.Kind{fetch.Layer, fetch.File} {
		synctest.Test(t, func(t *testing.T) {
			data, d := content(2<<20, 114)
			o := newOrigin(data)
			o.slow = time.Millisecond
			n := simulatedMesh(t, nodeConfig{origin: o})[0]
			w := wantPart(d, len(data), 100, 10)
			w.Kind = kind
			for _, clients := range []int{8, 1, 8} {
				var reads sync.WaitGroup
				for range clients {
					reads.Go(func() {
						if got, err := n.readPart(w); err != nil || !bytes.Equal(got, data[100:110]) {
							t.Errorf("%x, %v", got, err)
						}
					})
				}
				reads.Wait()
				time.Sleep(time.Second) // on the virtual clock, for the rest of the piece
			}
			if sent := o.sent.Load(); sent != swarm.MinPieceSize+10 {
				t.Errorf("kind %d: the origin sent %d bytes", kind, sent)
			}
		})
	}
}

func TestNothingBetweenTwoTriesKeepsABadRange(t *testing.T) {
	data, d := content(3<<20, 117)
	lazy := rangeClient{badByte, badByte + 10, 10, 1}
	for name, between := range map[string]func(*testing.T, *node, *fakeOrigin){
		"many other ranges": func(t *testing.T, n *node, _ *fakeOrigin) {
			for i := range int64(maxRuns + 10) {
				n.pullPart(t, data, d, 2<<20+20*i, 10, true)
			}
		},
		"the node forgets, as in a restart": func(_ *testing.T, n *node, _ *fakeOrigin) {
			time.Sleep(time.Hour)
			n.rangeLogs.Purge()
		},
		"the pieces are evicted, and a peer has the bad one": func(t *testing.T, n *node, _ *fakeOrigin) {
			time.Sleep(time.Hour)
			if err := n.st.Delete(nameOf(d)); err != nil {
				t.Fatal(err)
			}
		},
		"a try in an outage": func(_ *testing.T, n *node, o *fakeOrigin) {
			o.fail = io.ErrClosedPipe
			lazy.try(n, data)
			o.fail = nil
		},
		"a try for which the origin is too slow": func(_ *testing.T, n *node, o *fakeOrigin) {
			o.slow = 2 * rereadTimeout
			lazy.try(n, data)
			time.Sleep(lateRereadTimeout)
			if info, _ := n.st.Stat(nameOf(d)); info.Have > 0 {
				t.Error("the bad piece is still stored")
			}
			o.slow = 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				o.badAt = badByte
				nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: o})
				if lazy.try(nodes[1], data) || lazy.try(nodes[0], data) {
					t.Fatal("the bad range did not reach both hosts")
				}
				synctest.Wait()
				between(t, nodes[0], o)
				for try := range 2 {
					if !lazy.try(nodes[0], data) {
						t.Errorf("retry %d is wrong too", try+1)
					}
				}
			})
		})
	}
}
