package exchange

import (
	"bytes"
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
)

// mirroredOrigin is a registry with a mirror in front of it.
type mirroredOrigin struct {
	*fakeOrigin
	mirror *fakeOrigin
}

func (o mirroredOrigin) Blob(ctx context.Context, q OriginRequest) (OriginBody, error) {
	if q.RegistryFirst {
		return o.fakeOrigin.Blob(ctx, q)
	}
	body, err := o.mirror.Blob(ctx, q)
	body.FromMirror = true
	return body, err
}

// A mirror with a damaged blob fails no pull, and a good one spares the registry for the hosts that have it.
func TestMirrorIsOneSourceAmongSeveral(t *testing.T) {
	data, d := content(4<<20, 66)
	size := int64(len(data))
	for name, row := range map[string]struct {
		seed, hostHasIt, damaged bool
		fromMirror, fromRegistry int64 // copies
	}{
		"good":                       {hostHasIt: true, fromMirror: 1},
		"good, on host and seed":     {seed: true, hostHasIt: true, fromMirror: 1},
		"damaged":                    {hostHasIt: true, damaged: true, fromMirror: 1, fromRegistry: 1},
		"damaged, on the seed alone": {seed: true, damaged: true, fromRegistry: 1},
		"damaged, on host and seed":  {seed: true, hostHasIt: true, damaged: true, fromMirror: 1, fromRegistry: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := mirroredOrigin{newOrigin(data), newOrigin(data)}
				if row.damaged {
					o.mirror.blobs[d] = bytes.Clone(data)
					o.mirror.blobs[d][badByte] ^= 1
				}
				mirrored := nodeConfig{origin: o, edit: withMirror}
				host, other := nodeConfig{origin: o.fakeOrigin}, mirrored
				if other.seed = row.seed; row.hostHasIt {
					host = mirrored
				}
				simulatedMesh(t, host, other)[0].mustPull(want(d, size), data)
				if o.mirror.sent.Load() != row.fromMirror*size || o.sent.Load() != row.fromRegistry*size {
					t.Errorf("%s copies from the mirror, %s from the registry", copies(o.mirror, data), copies(o.fakeOrigin, data))
				}
			})
		})
	}
}

// A seed without a mirror would read from the registry what the host gets from its mirror.
func TestRangesComeFromTheHostsMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 73)
		o := mirroredOrigin{newOrigin(data), newOrigin(data)}
		host := nodeConfig{origin: o, edit: withMirror}
		simulatedMesh(t, host, nodeConfig{origin: o.fakeOrigin, seed: true})[0].pullPart(t, data, d, 0, 1<<20, true)
		if o.mirror.sent.Load() != 1<<20 || o.sent.Load() != 0 {
			t.Errorf("%d bytes from the mirror, %d from the registry", o.mirror.sent.Load(), o.sent.Load())
		}
	})
}

// However many layers are damaged at the mirror, its seed is not taken for a liar.
func TestSeedLeavesAMirrorThatKeepsSendingWrongBlobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var blobs [][]byte
		for i := range byte(4) {
			data, _ := content(2<<20, 74+i)
			blobs = append(blobs, data)
		}
		o := mirroredOrigin{newOrigin(blobs...), newOrigin(blobs...)}
		for d, data := range o.mirror.blobs {
			o.mirror.blobs[d] = append([]byte{^data[0]}, data[1:]...)
		}
		o.mirror.slow = 10 * time.Millisecond // so that the host gets the wrong pieces
		host := simulatedMesh(t, nodeConfig{origin: o, edit: withMirror}, nodeConfig{origin: o, edit: withMirror, seed: true})[0]
		for _, data := range blobs {
			host.mustPull(want(digest.FromBytes(data), int64(len(data))), data)
			time.Sleep(time.Minute)
		}
		if q := host.Status().Quarantined; len(q) > 0 || o.mirror.sent.Load() != 2*2<<20 {
			t.Errorf("%d bytes from the mirror; quarantined: %v", o.mirror.sent.Load(), q)
		}
	})
}

func withMirror(c *Config) { c.HasMirror = func(string) bool { return true } }

// A host reads from its mirror although a host without one wants the blob too. That host waits for the
// digest check, so a damaged mirror does not fail it.
func TestHostKeepsItsMirrorBesideOneWithout(t *testing.T) {
	data, d := content(4<<20, 80)
	w := want(d, int64(len(data)))
	for name, damaged := range map[string]bool{"the registry is slow": false, "the mirror is damaged": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := mirroredOrigin{newOrigin(data), newOrigin(data)}
				nodes := simulatedMesh(t, nodeConfig{origin: o, edit: withMirror}, nodeConfig{origin: o.fakeOrigin})
				if damaged {
					o.mirror.blobs[d] = append([]byte{^data[0]}, data[1:]...)
					o.mirror.slow = 10 * time.Millisecond
					var first sync.WaitGroup
					defer first.Wait()
					first.Go(func() { nodes[0].mustPull(w, data) })
					time.Sleep(20 * time.Millisecond)
					nodes[1].mustPull(w, data)
					return
				}
				o.slow = time.Second
				ctx, leave := context.WithTimeout(t.Context(), time.Second)
				defer leave()
				_ = nodes[1].Fetch(ctx, w, nil)
				time.Sleep(time.Minute)
				began := time.Now()
				if nodes[0].mustPull(w, data); time.Since(began) > time.Second || o.mirror.sent.Load() == 0 {
					t.Errorf("%v on the virtual clock, %d bytes from the mirror", time.Since(began), o.mirror.sent.Load())
				}
			})
		})
	}
}

// A seed that reads from a slow registry for a host without a mirror turns to its mirror when a host
// with one comes.
func TestSeedTurnsToItsMirrorForAHostThatHasOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 86)
		w := want(d, int64(len(data)))
		o := mirroredOrigin{newOrigin(data), newOrigin(data)}
		o.slow = time.Second
		mirrored := nodeConfig{origin: o, edit: withMirror}
		nodes := simulatedMesh(t, nodeConfig{origin: o.fakeOrigin}, mirrored, nodeConfig{origin: o, edit: withMirror, seed: true})
		var first sync.WaitGroup
		defer first.Wait()
		first.Go(func() { nodes[0].mustPull(w, data) })
		time.Sleep(time.Second)
		began := time.Now()
		if nodes[1].mustPull(w, data); time.Since(began) > 2*time.Second {
			t.Errorf("the pull took %v on the virtual clock", time.Since(began))
		}
	})
}

// onlyMirror is a mirror whose registry cannot be reached.
type onlyMirror struct{ *fakeOrigin }

func (o onlyMirror) Blob(ctx context.Context, q OriginRequest) (OriginBody, error) {
	body, err := o.fakeOrigin.Blob(ctx, q)
	body.FromMirror = true
	return body, err
}

// Nobody verifies a range, so a host without a mirror gets none from the mirror of its seed.
func TestSeedReadsNoRangeFromAMirrorThatTheHostLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 81)
		o := onlyMirror{newOrigin(data)}
		o.badAt = badByte
		host := simulatedMesh(t, nodeConfig{origin: newOrigin(data)}, nodeConfig{origin: o, edit: withMirror, seed: true})[0]
		host.pullPart(t, data, d, badByte, 10, true)
	})
}

// A seed that refuses ranges reads the whole blob for a download that is resumed after earlier ranges.
func TestResumedDownloadUsesASeedThatRefusesRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 82)
		atHost := newOrigin(data)
		host := simulatedMesh(t, nodeConfig{origin: atHost}, nodeConfig{origin: onlyMirror{newOrigin(data)}, edit: withMirror, seed: true})[0]
		host.pullPart(t, data, d, 0, 10, true)
		time.Sleep(time.Minute)
		atHost.mu.Lock()
		atHost.fail = io.ErrClosedPipe
		atHost.mu.Unlock()
		began := time.Now()
		if host.pullPart(t, data, d, 1<<20, 3<<20, false); time.Since(began) > time.Second {
			t.Errorf("the rest took %v on the virtual clock", time.Since(began))
		}
	})
}
