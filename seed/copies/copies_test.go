package copies

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/internal/oci"
)

func layer(i int) Blob {
	return Blob{Ref: oci.Ref{Registry: "registry.example", Repository: "team/app"}, Digest: digest.FromString(fmt.Sprint(i)), Size: 1}
}

// testSeed counts the copies that it begins.
type testSeed struct {
	private, far, hangs bool
	from                time.Time // before that, no offer reaches it
	err                 error
	copies              atomic.Int64
}

// start returns a host that is connected to some seeds. Call it within a synctest bubble.
func start(t *testing.T, seeds ...*testSeed) *Host {
	hosts, stop := hosttest.New(t, 1+len(seeds), 1000, time.Millisecond)
	t.Cleanup(func() {
		for _, h := range hosts {
			_ = h.Close()
		}
		stop()
	})
	var ids []peer.ID
	for i, s := range seeds {
		h := hosts[1+i]
		t.Cleanup(Serve(h, Seed{Private: s.private, InZone: func(peer.ID) bool { return !s.far && time.Now().After(s.from) }, Copy: func(ctx context.Context, _ peer.ID, _ Blob) error {
			if s.copies.Add(1); s.hangs {
				<-ctx.Done()
			}
			return s.err
		}}))
		if err := hosts[0].Connect(t.Context(), peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, h.ID())
	}
	h := NewHost(hosts[0], func(protocol.ID) []peer.ID { return ids })
	t.Cleanup(func() { _ = h.Close() })
	return h
}

func TestOneSeedGetsTheLayersAndAllGetTheManifest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := new(testSeed), new(testSeed)
		h := start(t, a, b)
		const blobs = 3 * maxBatch
		for i := range blobs {
			blob := layer(i)
			blob.Manifest = i == 0
			h.Offer(blob)
		}
		h.Flush(t.Context())
		if a, b := a.copies.Load(), b.copies.Load(); min(a, b) != 1 || max(a, b) != blobs {
			t.Errorf("the seeds have copied %d and %d blobs", a, b)
		}
	})
}

func TestPrivateBlobIsOfferedTwice(t *testing.T) {
	for name, row := range map[string]struct {
		seed   *testSeed
		pause  time.Duration
		copies int64
	}{
		"at once":                       {seed: &testSeed{private: true}, copies: 1},
		"much later":                    {seed: &testSeed{private: true}, pause: repeatTime, copies: 2},
		"after a failure":               {seed: &testSeed{private: true, err: errors.New("full")}, copies: 2},
		"to another zone":               {seed: &testSeed{private: true, far: true}},
		"to a seed of public ones only": {seed: &testSeed{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, b := start(t, row.seed), layer(0)
				b.Private = true
				for range 2 {
					h.Offer(b)
					h.Flush(t.Context())
					time.Sleep(row.pause)
				}
				if got := row.seed.copies.Load(); got != row.copies {
					t.Errorf("%d copies, want %d", got, row.copies)
				}
			})
		})
	}
}

func TestCopiesThatHangAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seed := &testSeed{hangs: true}
		h := start(t, seed)
		for i := range maxBatch {
			h.Offer(layer(i))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if h.Flush(ctx); seed.copies.Load() != maxHostCopies {
			t.Errorf("%d copies at a time", seed.copies.Load())
		}
	})
}

func FuzzOffer(f *testing.F) {
	good, _ := json.Marshal([]Blob{layer(0)})
	f.Add(good)
	f.Add(bytes.Replace(good, []byte(`"size":1`), []byte(`"size":-1`), 1))
	f.Add([]byte(`[{"digest":"sha256:../x","size":1},null]`))
	f.Fuzz(func(t *testing.T, data []byte) {
		blobs, _ := readOffer(bytes.NewReader(data))
		for i, b := range blobs {
			if i >= maxBatch || b.Digest.Validate() != nil || b.Size <= 0 || b.Private && b.Registry == "" {
				t.Errorf("accepted %+v", b)
			}
		}
	})
}

func TestMissedOfferIsRepeated(t *testing.T) {
	for want, seed := range map[int64]*testSeed{1: {}, maxDeclines: {err: errors.New("full")}} {
		synctest.Test(t, func(t *testing.T) {
			seed.from = time.Now().Add(time.Minute)
			start(t, seed).Offer(layer(0))
			if time.Sleep(5 * time.Minute); seed.copies.Load() != want {
				t.Errorf("%d copies, want %d", seed.copies.Load(), want)
			}
		})
	}
}
