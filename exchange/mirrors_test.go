package exchange

import (
	"bytes"
	"context"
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
				withMirror := nodeConfig{origin: o, edit: func(c *Config) { c.HasMirror = func(string) bool { return true } }}
				host, other := nodeConfig{origin: o.fakeOrigin}, withMirror
				if other.seed = row.seed; row.hostHasIt {
					host = withMirror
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
		host := nodeConfig{origin: o, edit: func(c *Config) { c.HasMirror = func(string) bool { return true } }}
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
		hasMirror := func(c *Config) { c.HasMirror = func(string) bool { return true } }
		o.mirror.slow = 10 * time.Millisecond // so that the host gets the wrong pieces
		host := simulatedMesh(t, nodeConfig{origin: o, edit: hasMirror}, nodeConfig{origin: o, edit: hasMirror, seed: true})[0]
		for _, data := range blobs {
			host.mustPull(want(digest.FromBytes(data), int64(len(data))), data)
			time.Sleep(time.Minute)
		}
		if q := host.Status().Quarantined; len(q) > 0 || o.mirror.sent.Load() != 2*2<<20 {
			t.Errorf("%d bytes from the mirror; quarantined: %v", o.mirror.sent.Load(), q)
		}
	})
}
