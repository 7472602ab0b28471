package exchange

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

const badByte = 1<<20 + 7 // in the third piece

// readRange returns a range of a blob as the node delivers it, right or wrong.
func (n *node) readRange(d digest.Digest, size int, off, length int64) ([]byte, error) {
	return n.readPart(wantPart(d, size, off, length))
}

func (n *node) readPart(w fetch.Request) ([]byte, error) {
	h, err := n.Open(n.t.Context(), w)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	var got bytes.Buffer
	err = h.WriteRange(n.t.Context(), &got, w.First().Off, w.First().Len)
	return got.Bytes(), err
}

// readBadRange has the origin send one bad range to a node, and waits until the core knows of its piece.
// A pull that begins before that is running when the bad response ends, and may lose a try.
func (n *node) readBadRange(t *testing.T, o *fakeOrigin, data []byte) {
	t.Helper()
	o.badAt = badByte
	if got, err := n.readRange(digest.FromBytes(data), len(data), badByte, 10); err != nil || bytes.Equal(got, data[badByte:][:10]) {
		t.Fatalf("the bad range did not arrive: %v", err)
	}
	synctest.Wait()
}

// One bad range fails no later pull of the whole blob, on any host. It costs its piece once more, and
// it goes when a verified copy exists.
func TestBadRangeDoesNotStay(t *testing.T) {
	data, d := content(4<<20, 60)
	for name, row := range map[string]struct {
		seed    bool
		wait    time.Duration // until the whole blob is pulled
		pullers []int         // host 0 has read the range
		noRoom  bool          // on host 1
	}{
		"another host at once":      {pullers: []int{1}},
		"another host later":        {pullers: []int{1}, wait: 5 * time.Minute},
		"the same host at once":     {pullers: []int{0}},
		"the same host later":       {pullers: []int{0}, wait: 5 * time.Minute},
		"both hosts":                {pullers: []int{0, 1}},
		"through a seed at once":    {seed: true, pullers: []int{1}},
		"through a seed later":      {seed: true, pullers: []int{0, 1}, wait: 5 * time.Minute},
		"a host without room first": {pullers: []int{1}, noRoom: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				second := nodeConfig{origin: o}
				if row.noRoom {
					second.capacity = 1 << 20
				}
				nodes := simulatedMesh(t, nodeConfig{origin: o}, second, nodeConfig{origin: o, seed: row.seed})
				nodes[0].readBadRange(t, o, data)
				time.Sleep(row.wait)
				var pullers []*node
				for _, i := range row.pullers {
					pullers = append(pullers, nodes[i])
				}
				began := time.Now()
				pullAll(pullers, want(d, int64(len(data))), data)
				if took := time.Since(began); took > time.Second {
					t.Errorf("the pull took %v on the virtual clock", took)
				}
				time.Sleep(time.Second)
				if sent := o.sent.Load(); sent != int64(len(data))+swarm.MinPieceSize {
					t.Errorf("the origin sent %s copies", copies(o, data))
				}
				if !row.noRoom {
					nodes[0].pullPart(t, data, d, badByte, 10, true)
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

// A pull that has ended early leaves a bad piece. Another host does not use it. The host's own next pull
// resumes with it, and repairs the blob before its client has got a byte.
func TestInterruptedPullFailsNoLaterOne(t *testing.T) {
	data, d := content(4<<20, 61)
	wrong := bytes.Clone(data)
	wrong[badByte] ^= 1
	for name, puller := range map[string]int{"the same host": 0, "another host": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: o})
				leavePartial(t, nodes[0], d, wrong, 4)
				nodes[puller].mustPull(want(d, int64(len(data))), data)
				if by := nodes[puller].Status().OriginBytes; by["first_copy"] != int64(len(data))/2 {
					t.Errorf("bytes from the origin: %v", by)
				}
			})
		})
	}
}

// While the origin is away, leftovers are better than nothing. And a pull that fails takes no pieces
// away from a lazy puller.
func TestLeftoversInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 62)
		size := int64(len(data))
		o := newOrigin(data)
		nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: o})
		nodes[0].pullPart(t, data, d, 0, size/2, true)
		o.mu.Lock()
		o.fail = errors.New("503")
		o.mu.Unlock()
		if _, err := nodes[0].pull(want(d, size)); err == nil {
			t.Fatal("half a blob was delivered as the whole")
		}
		nodes[0].pullPart(t, data, d, 0, size/2, true)

		o.mu.Lock()
		o.fail = nil
		o.mu.Unlock()
		nodes[1].pullPart(t, data, d, size/2, size/2, true)
		o.mu.Lock()
		o.fail = errors.New("503")
		o.mu.Unlock()
		nodes[0].mustPull(want(d, size), data)
	})
}

// A silent origin is as good as one that is away.
func TestLeftoversIfTheOriginIsSilent(t *testing.T) {
	data, d := content(4<<20, 83)
	size := int64(len(data))
	for name, puller := range map[string]int{"a host that has one half": 0, "a third host": 2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: o}, nodeConfig{origin: o})
				nodes[0].pullPart(t, data, d, 0, size/2, true)
				nodes[1].pullPart(t, data, d, size/2, size/2, true)
				time.Sleep(time.Minute)
				o.mu.Lock()
				o.gate = make(chan struct{})
				o.mu.Unlock()
				began := time.Now()
				if nodes[puller].mustPull(want(d, size), data); time.Since(began) > 6*time.Second {
					t.Errorf("the pull took %v on the virtual clock", time.Since(began))
				}
			})
		})
	}
}

// Ranges stay while a pull of the whole blob reads them again, so it survives an outage half-way.
func TestRangesStayUntilTheyHaveComeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 84)
		o := newOrigin(data)
		n := simulatedMesh(t, nodeConfig{origin: o})[0]
		n.pullPart(t, data, d, 1<<20, 3<<20, true)
		time.Sleep(time.Minute)
		o.mu.Lock()
		o.gate, o.before = make(chan struct{}), 2<<20
		o.mu.Unlock()
		n.mustPull(want(d, int64(len(data))), data)
		if sent := o.sent.Load(); sent != 5<<20 {
			t.Errorf("the origin sent %d bytes", sent)
		}
	})
}

// download reads a blob in ranges of the given length, one after the other.
func (n *node) download(d digest.Digest, size int, length int64) ([]byte, error) {
	var all []byte
	for off := int64(0); off < int64(size); off += length {
		got, err := n.readRange(d, size, off, min(length, int64(size)-off))
		if all = append(all, got...); err != nil {
			return all, err
		}
	}
	return all, nil
}

// Nobody can verify a blob that is larger than the cache, so a client that tries again gets new bytes.
func TestBadRangeOfAnOversizedBlobDoesNotStay(t *testing.T) {
	data, d := content(6<<20, 63)
	for name, row := range map[string]struct {
		length int64
		pause  time.Duration
	}{"large ranges at once": {2 << 20, 0}, "small ranges at once": {300_000, 0}, "later": {2 << 20, time.Minute}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				o.badAt = badByte
				n := simulatedMesh(t, nodeConfig{origin: o, capacity: 4 << 20})[0]
				if got, err := n.download(d, len(data), row.length); err != nil || bytes.Equal(got, data) {
					t.Fatalf("the bad range did not arrive: %v", err)
				}
				time.Sleep(row.pause)
				if got, err := n.download(d, len(data), row.length); err != nil || !bytes.Equal(got, data) {
					t.Errorf("the second download is wrong too: %v", err)
				}
			})
		})
	}
}

// Nor does the bad range of another host fail each try of such a download.
func TestOversizedDownloadLeavesTheRangesOfPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(6<<20, 85)
		o := newOrigin(data)
		nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: o, capacity: 4 << 20})
		nodes[0].readBadRange(t, o, data)
		_, _ = nodes[1].download(d, len(data), 1<<20)
		if got, err := nodes[1].download(d, len(data), 1<<20); err != nil || !bytes.Equal(got, data) {
			t.Errorf("the second download is wrong too: %v", err)
		}
	})
}

// In an outage, such a download still gets the ranges of other hosts.
func TestOversizedDownloadInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(6<<20, 87)
		away := newOrigin()
		away.fail = io.ErrClosedPipe
		nodes := simulatedMesh(t, nodeConfig{origin: newOrigin(data)}, nodeConfig{origin: away, capacity: 2 << 20})
		nodes[0].pullPart(t, data, d, 0, 5<<20, true)
		for off := int64(0); off < 5<<20; off += 1 << 20 {
			nodes[1].pullPart(t, data, d, off, 1<<20, true)
		}
	})
}

// A response that pauses is not given up for leftovers that cannot replace it. Its link may have expired.
func TestPausingResponseOutlastsUselessLeftovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 88)
		o := newOrigin(data)
		nodes := simulatedMesh(t, nodeConfig{origin: newOrigin(data)}, nodeConfig{origin: o})
		nodes[0].pullPart(t, data, d, 0, 10, true)
		o.gate, o.before, o.vanish = make(chan struct{}), 2<<20, true
		time.AfterFunc(7*time.Second, func() { close(o.gate) })
		nodes[1].mustPull(want(d, int64(len(data))), data)
	})
}

// However a client cuts its download, hosts that cannot keep a blob or reach its origin get it through
// their seed, which reads it once.
func TestRangesGoThroughTheSeed(t *testing.T) {
	data, d := content(6<<20, 64)
	for name, row := range map[string]struct {
		length, capacity int64
		zone             string
		noEgress         bool
	}{
		"large ranges":                 {length: 4 << 20, capacity: 2 << 20},
		"small ranges":                 {length: 300_000, capacity: 2 << 20},
		"no room at all":               {length: 1 << 20, capacity: 1},
		"no egress":                    {length: 1 << 20, noEgress: true},
		"no egress, and a far seed":    {length: 1 << 20, noEgress: true, zone: "b"},
		"no room, and the seed is far": {length: 1 << 20, capacity: 1, zone: "b"},
		"little room, and a far seed":  {length: 1 << 20, capacity: 4 << 20, zone: "b"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				atSeed, atHosts := newOrigin(data), newOrigin(data)
				if row.noEgress {
					atHosts.fail = io.ErrClosedPipe
				}
				host := nodeConfig{origin: atHosts, capacity: row.capacity, zone: row.zone}
				nodes := simulatedMesh(t, nodeConfig{origin: atSeed, seed: true}, host, host)
				for _, n := range nodes[1:] {
					began := time.Now()
					if got, err := n.download(d, len(data), row.length); err != nil || !bytes.Equal(got, data) {
						t.Fatalf("%d bytes: %v", len(got), err)
					}
					if took := time.Since(began); took > 3*time.Second {
						t.Errorf("the download took %v on the virtual clock", took)
					}
				}
				if _, verified := nodes[0].Stat(testRepository, d); atSeed.sent.Load() != int64(len(data)) || atHosts.sent.Load() != 0 || !verified {
					t.Errorf("the seed has read %s copies, the hosts %s; verified: %t", copies(atSeed, data), copies(atHosts, data), verified)
				}
			})
		})
	}
}

// A host reads its ranges itself if its seed cannot.
func TestRangesDoNotDependOnTheSeed(t *testing.T) {
	data, d := content(4<<20, 65)
	for name, seed := range map[string]nodeConfig{
		"it lacks the blob": {origin: newOrigin()},
		"it has no room":    {origin: newOrigin(data), capacity: 1},
		"it has no origin":  {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				seed.seed = true
				n := simulatedMesh(t, seed, nodeConfig{origin: newOrigin(data)})[1]
				began := time.Now()
				n.pullPart(t, data, d, 1<<20, 10, true)
				n.pullPart(t, data, d, 3<<20, 10, true)
				if took := time.Since(began); took > time.Second {
					t.Errorf("two ranges took %v on the virtual clock", took)
				}
			})
		})
	}
}

// A range that cannot be kept, and that no other node supplies, is left to the caller: its pieces would
// cost the origin more. One that a peer has comes from there.
func TestRangeWithoutRoomIsPassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 67)
		o := newOrigin(data)
		nodes := simulatedMesh(t, nodeConfig{origin: o, capacity: 1}, nodeConfig{origin: o})
		nodes[1].pullPart(t, data, d, 0, 10, true)
		read := func(off, n int64) (got int, err error) {
			w := wantPart(d, len(data), off, n)
			w.From |= fetch.Direct
			h, err := nodes[0].Open(t.Context(), w)
			if err != nil {
				return 0, err
			}
			defer h.Close()
			var b bytes.Buffer
			err = h.WriteRange(t.Context(), &b, off, n)
			return b.Len(), err
		}
		if got, err := read(3<<20, 10); got != 0 || !errors.Is(err, store.ErrNoSpace) {
			t.Errorf("a range that nobody has: %d bytes, %v", got, err)
		}
		if got, err := read(0, 1<<20); got != swarm.MinPieceSize || !errors.Is(err, store.ErrNoSpace) {
			t.Errorf("a range of which a peer has the first piece: %d bytes, %v", got, err)
		}
		if sent := o.sent.Load(); sent != swarm.MinPieceSize {
			t.Errorf("the origin sent %d bytes", sent)
		}
	})
}

// One bad response to the seed costs one try, also for a host that cannot read the origin itself.
func TestHostWithoutEgressReturnsToItsSeed(t *testing.T) {
	data, d := content(4<<20, 68)
	for name, pause := range map[string]time.Duration{"the host lags behind": 0, "it keeps up": 10 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				atSeed, atHost := newOrigin(data), newOrigin()
				atSeed.badAt, atSeed.slow, atHost.fail = 1, pause, io.ErrClosedPipe
				n := simulatedMesh(t, nodeConfig{origin: atSeed, seed: true}, nodeConfig{origin: atHost})[1]
				began := time.Now()
				if got, err := n.pull(want(d, int64(len(data)))); err == nil && !bytes.Equal(got, data) {
					t.Fatal("a wrong blob ended cleanly")
				}
				n.mustPull(want(d, int64(len(data))), data)
				if took := time.Since(began); took > 10*time.Second || atSeed.sent.Load() != 2*int64(len(data)) {
					t.Errorf("%v on the virtual clock, %s copies", took, copies(atSeed, data))
				}
			})
		})
	}
}

// A seed without room says so at once, also to a host that has no room either.
func TestHostAndSeedWithoutRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(2<<20, 69)
		o := newOrigin(data)
		n := simulatedMesh(t, nodeConfig{origin: o, seed: true, capacity: 1}, nodeConfig{origin: o, capacity: 1})[1]
		began := time.Now()
		if n.mustPull(want(d, int64(len(data))), data); time.Since(began) > time.Second {
			t.Errorf("the pull took %v on the virtual clock", time.Since(began))
		}
	})
}

// A node has read wrong bytes and passed them on. Its next try does not take them back from that peer.
func TestWrongPiecesDoNotComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 70)
		w := want(d, int64(len(data)))
		o, away := newOrigin(data), newOrigin()
		o.badAt, o.slow, away.fail = 1, 10*time.Millisecond, io.ErrClosedPipe
		nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: away})
		var peer sync.WaitGroup
		defer peer.Wait()
		peer.Go(func() {
			time.Sleep(100 * time.Millisecond)
			_, _ = nodes[1].pull(w)
		})
		if _, err := nodes[0].pull(w); err == nil {
			t.Fatal("a wrong blob ended cleanly")
		}
		nodes[0].mustPull(w, data)
	})
}

// Nor does a download in ranges take back the bad range that a peer has got from this node.
func TestWrongRangeDoesNotComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 89)
		o := newOrigin(data)
		nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: o})
		nodes[0].readBadRange(t, o, data)
		_, _ = nodes[1].readRange(d, len(data), badByte, 10)
		time.Sleep(time.Minute)
		_, _ = nodes[0].download(d, len(data), 1<<20)
		time.Sleep(time.Second)
		if got, err := nodes[0].download(d, len(data), 1<<20); err != nil || !bytes.Equal(got, data) {
			t.Errorf("the second download is wrong too: %v", err)
		}
	})
}

// A download that begins with a closed range and ends with an open one brings the whole blob for one copy.
func TestOpenRangeContinuesClosedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 71)
		o := newOrigin(data)
		n := simulatedMesh(t, nodeConfig{origin: o})[0]
		n.pullPart(t, data, d, 0, 1<<20, true)
		n.pullPart(t, data, d, 2<<20, 2<<20, false)
		time.Sleep(time.Second)
		if _, verified := n.Stat(testRepository, d); !verified || o.sent.Load() != int64(len(data)) {
			t.Errorf("%s copies; verified: %t", copies(o, data), verified)
		}
	})
}

// A lazy puller waits for a slow seed once, not for each of its reads.
func TestSmallRangesLeaveASlowSeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 72)
		slow := newOrigin(data)
		slow.slow = 200 * time.Millisecond
		n := simulatedMesh(t, nodeConfig{origin: slow, seed: true}, nodeConfig{origin: newOrigin(data)})[1]
		n.pullPart(t, data, d, 0, 10, true)
		began := time.Now()
		for off := int64(1 << 20); off < 4<<20; off += 1 << 20 {
			n.pullPart(t, data, d, off, 10, true)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("three more reads took %v on the virtual clock", took)
		}
	})
}

// Without ranges at the origin, the reader of a late part needs the lease on the first stripe.
func TestLateRangeAtAnOriginWithoutRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(5<<20, 78)
		o := newOrigin(data)
		o.noRange = true
		stripes := func(c *Config) { c.Swarm.StripeBytes = 2 << 20 }
		n := simulatedMesh(t, nodeConfig{seed: true, edit: stripes}, nodeConfig{origin: o, edit: stripes})[1]
		began := time.Now()
		if n.pullPart(t, data, d, 4<<20, 10, true); time.Since(began) > time.Second {
			t.Errorf("the range took %v on the virtual clock", time.Since(began))
		}
	})
}

// A host that has only some of a seed's wrong pieces cannot notice that by itself. The seed tells it.
func TestSeedTakesWrongPiecesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 79)
		o := newOrigin(data)
		nodes := simulatedMesh(t, nodeConfig{origin: o}, nodeConfig{origin: o, seed: true})
		nodes[0].readBadRange(t, o, data)
		_, _ = nodes[0].readRange(d, len(data), 2<<20, 10)
		if _, err := nodes[1].download(d, len(data), 1<<20); err == nil {
			t.Fatal("the seed has not noticed the bad range")
		}
		time.Sleep(time.Second)
		nodes[0].pullPart(t, data, d, badByte, 10, true)
	})
}

func TestHostWithoutEgressOutlastsTwoBadResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 101)
		atSeed, atHost := newOrigin(data), newOrigin()
		atSeed.badAt, atSeed.thenBadAt, atSeed.slow, atHost.fail = 1, 1, time.Millisecond, io.ErrClosedPipe
		n := simulatedMesh(t, nodeConfig{origin: atSeed, seed: true}, nodeConfig{origin: atHost})[1]
		if _, err := n.pull(want(d, int64(len(data)))); err == nil {
			t.Fatal("a wrong blob ended cleanly")
		}
		time.Sleep(time.Second)
		n.mustPull(want(d, int64(len(data))), data)
	})
}
