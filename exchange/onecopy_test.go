package exchange

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

func TestSeedTakesABlobFromAHostOfAnotherZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(2<<20, 91)
		o, w := newOrigin(data), want(d, int64(len(data)))
		nodes := simulatedMesh(t, nodeConfig{origin: o, seed: true}, nodeConfig{origin: o, zone: "b"})
		w.From &^= fetch.Seeds
		nodes[1].mustPull(w, data)
		time.Sleep(5 * time.Minute) // the seed forgets that pull
		nodes[0].mustPull(w, data)
		if o.sent.Load() != w.Size {
			t.Errorf("the origin sent %s copies", copies(o, data))
		}
	})
}

func TestSeedReadsNoRangeThatItCannotStore(t *testing.T) {
	data, d := content(6<<20, 92)
	for name, noRange := range map[string]bool{"an origin with ranges": false, "an origin without ranges": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				o.noRange = noRange
				host := simulatedMesh(t, nodeConfig{origin: o, seed: true, capacity: 5 * swarm.MinPieceSize}, nodeConfig{origin: o})[1]
				time.Sleep(time.Second) // the host learns that the seed reads ranges
				if _, err := host.download(d, len(data), 2<<20); err != nil || o.sent.Load() != int64(len(data)) {
					t.Errorf("the origin sent %s copies: %v", copies(o, data), err)
				}
			})
		})
	}
}

func TestHostsWithAMirrorAndNoRoomShareTheirSeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 97)
		o := newOrigin(data)
		small := nodeConfig{origin: o, capacity: 1, edit: func(c *Config) { c.HasMirror = func(string) bool { return true } }}
		for _, host := range simulatedMesh(t, nodeConfig{origin: o, seed: true}, small, small)[1:] {
			time.Sleep(time.Second)
			if _, err := host.download(d, len(data), 1<<20); err != nil || o.sent.Load() != int64(len(data)) {
				t.Errorf("the origin sent %s copies: %v", copies(o, data), err)
			}
		}
	})
}

func TestSeedEvictsNothingForABlobThatItCannotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(2<<20, 98)
		next, nextDigest := content(2<<20, 99)
		ofSeed, w := newOrigin(data, next), want(d, int64(len(data)))
		nodes := simulatedMesh(t, nodeConfig{origin: ofSeed, seed: true, capacity: 3 << 20}, nodeConfig{origin: newOrigin(data)})
		nodes[0].mustPull(w, data)
		time.Sleep(time.Second)
		nodes[0].mustPull(want(nextDigest, w.Size), next)
		time.Sleep(time.Second)
		ofSeed.mu.Lock()
		ofSeed.fail = errDenied
		ofSeed.mu.Unlock()
		nodes[1].mustPull(w, data)
		if _, stays := nodes[0].Stat(testRepository, nextDigest); !stays {
			t.Error("the seed has evicted its blob")
		}
	})
}

// mustPullSoon is mustPull on the virtual clock, for a pull that has nothing to wait for.
func (n *node) mustPullSoon(w fetch.Request, data []byte) {
	n.t.Helper()
	began := time.Now()
	if n.mustPull(w, data); time.Since(began) > time.Second {
		n.t.Errorf("the pull took %v on the virtual clock", time.Since(began))
	}
}

func TestHostWithoutRoomDoesNotWaitForOneWithoutOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(2<<20, 93)
		nodes := simulatedMesh(t, nodeConfig{origin: newOrigin(data), capacity: 1}, nodeConfig{}, nodeConfig{})
		var fetches sync.WaitGroup
		defer fetches.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, n := range nodes[1:] {
			fetches.Go(func() {
				_ = n.Fetch(ctx, fetch.Request{Ref: testRepository, Digest: d, Size: int64(len(data)), From: fetch.Peers | fetch.Seeds}, nil)
			})
		}
		nodes[0].mustPullSoon(want(d, int64(len(data))), data)
	})
}

func TestNobodyWaitsForAHostThatHasJustEvictedTheBlob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(2<<20, 94)
		next, nextDigest := content(2<<20, 95)
		o, w := newOrigin(data, next), want(d, int64(len(data)))
		nodes := simulatedMesh(t, nodeConfig{origin: o, capacity: 3 << 20}, nodeConfig{origin: o}, nodeConfig{origin: o, seed: true})
		w.From &^= fetch.Seeds // the seed is only the arbiter
		nodes[0].mustPull(w, data)
		time.Sleep(time.Second)
		nodes[0].mustPull(want(nextDigest, w.Size), next)
		nodes[1].mustPullSoon(w, data)
	})
}

func TestBadResponseCostsARolloutOneCopy(t *testing.T) {
	data, d := content(rolloutSize, 96)
	for name, seed := range map[string]bool{"with a seed": true, "without a seed": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(data)
				o.badAt, o.slow = badByte, 2*time.Millisecond
				host := nodeConfig{origin: o}
				var clients sync.WaitGroup
				for _, n := range simulatedMesh(t, nodeConfig{origin: o, seed: seed}, host, host, host, host, host, host) {
					clients.Go(func() {
						if err := wholeClient.get(n, want(d, rolloutSize), data, 2); err != nil {
							t.Error(err)
						}
					})
				}
				if clients.Wait(); o.sent.Load() != 2*rolloutSize {
					t.Errorf("the origin sent %s copies", copies(o, data))
				}
			})
		})
	}
}

// A kubelet tries again after ten seconds. The wrong pieces are long gone by then.
func TestLateRetryJoinsAHealthyPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(rolloutSize, 100)
		o, w := newOrigin(data), want(d, rolloutSize)
		o.badAt, o.slow = badByte, 10*time.Millisecond
		host := nodeConfig{origin: o, edit: func(c *Config) { c.Swarm.StripeBytes = 4 * swarm.MinPieceSize }}
		nodes := simulatedMesh(t, host, host)
		if _, err := nodes[0].pull(w); err == nil {
			t.Fatal("a wrong blob ended cleanly")
		}
		time.Sleep(10 * time.Second)
		var healthy sync.WaitGroup
		healthy.Go(func() { nodes[1].mustPull(w, data) })
		time.Sleep(400 * time.Millisecond)
		began := time.Now()
		if nodes[0].pullPart(t, data, d, 0, 10, false); time.Since(began) > 100*time.Millisecond {
			t.Errorf("the first piece took %v on the virtual clock, although the peer had it", time.Since(began))
		}
		nodes[0].mustPull(w, data)
		if healthy.Wait(); o.sent.Load() != 2*rolloutSize {
			t.Errorf("the origin sent %s copies", copies(o, data))
		}
	})
}
