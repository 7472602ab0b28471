package preheat

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// pushHanging stores an image with many layers that all have the size hangingSize.
func (r *testOrigin) pushHanging(t *testing.T, name string) Image {
	t.Helper()
	i := image(t, name)
	var layers []descriptor
	for n := range 2 * maxSmallFetches {
		layers = append(layers, descriptor{"mediaType": types.OCILayer, "digest": digest.FromString(fmt.Sprint(name, n)), "size": hangingSize})
	}
	r.PushManifest(i.Ref.String(), i.Tag, string(types.OCIManifestSchema1), r.push("other", "", types.OCIManifestSchema1, descriptor{"layers": layers}).Data)
	return i
}

const hangingSize = 999

func hasHangingSize(w Want) bool { return w.Size == hangingSize }

// wantPrompt fails the test unless a job for a healthy image succeeds within a few seconds.
func (s *testNode) wantPrompt(t *testing.T, scope Scope) {
	t.Helper()
	s.registry.pushImage("app", "good", "layer")
	id := s.create(t, Request{Image: image(t, "app:good"), Scope: scope}).ID
	time.Sleep(5 * time.Second)
	if j, err := s.Get(t.Context(), id); err != nil || j.State != Succeeded {
		t.Errorf("the healthy job is %s: %q, %v", j.State, j.Reason, err)
	}
}

func TestMoreSmallBlobsThanLargeOnesAreFetchedAtOnce(t *testing.T) {
	for size, want := range map[int64]int32{smallBlob: maxImageSmallFetches, smallBlob + 1: maxImageFetches, -1: maxImageFetches} {
		synctest.Test(t, func(t *testing.T) {
			n := startNodes(t, newOrigin(t), nodeSpec{"east", true})[0]
			var begun atomic.Int32
			n.blobs.hangs = func(Want) bool { begun.Add(1); return true }
			o := fetchOrder{Ref: oci.Ref{Registry: "r.example", Repository: "app"}}
			for i := range 2 * want {
				o.Layers = append(o.Layers, Layer{Digest: digest.FromString(fmt.Sprint(i)), Size: size})
			}
			go n.fetchBlobs(t.Context(), o, "", func(report) {})
			synctest.Wait()
			if begun.Load() != want {
				t.Errorf("%d blobs of %d bytes at once, want %d", begun.Load(), size, want)
			}
		})
	}
}

func TestHangingRegistryLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		n := startNodes(t, r, nodeSpec{"east", true})[0]
		n.blobs.hangs = hasHangingSize
		for i := range maxQueued + maxRunning {
			n.create(t, Request{Image: r.pushHanging(t, fmt.Sprint("hangs.example/app:", i))})
		}
		synctest.Wait()
		n.wantPrompt(t, ScopeHere)
	})
}

func TestHangingImageLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		n := startNodes(t, r, nodeSpec{"east", true})[0]
		n.blobs.hangs = hasHangingSize
		hanging := r.pushHanging(t, "app:hangs")
		for i := range maxRunning { // Harbor sends another token with each job
			n.create(t, Request{Image: hanging, Authorization: fmt.Sprint("Bearer ", i)})
		}
		synctest.Wait()
		n.wantPrompt(t, ScopeHere)
	})
}

func TestHangingOrdersLeaveRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := startNodes(t, newOrigin(t), nodeSpec{"east", false}, nodeSpec{"east", true})
		ns[1].blobs.hangs = hasHangingSize
		for i := range maxAllOrders {
			o := fetchOrder{Ref: oci.Ref{Registry: "hangs.example", Repository: "app"}, Layers: []Layer{{Digest: digest.FromString(fmt.Sprint(i)), Size: hangingSize}}}
			go func() { _, _ = ns[0].fetchAtOnce(t.Context(), ns[1].member, o, func(report) {}) }()
			time.Sleep(100 * time.Millisecond)
		}
		ns[0].wantPrompt(t, ScopeSeeds)
	})
}

// Jobs for all nodes go on at the others while one of them hangs. They wait for a node that is
// only slow.
func TestHangingNodeHoldsUpNoJobs(t *testing.T) {
	for name, row := range map[string]struct {
		hangs   bool
		started int
	}{
		"hangs": {true, 2 * maxRunning},
		"slow":  {false, maxRunning},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOrigin(t)
				ns := startNodes(t, r, nodeSpec{"east", true}, nodeSpec{"east", false})
				ns[1].blobs.hangs, ns[1].blobs.step = func(Want) bool { return row.hangs }, stallTime*9/10
				for i := range 2 * maxRunning {
					r.pushImage("app", fmt.Sprint(i), fmt.Sprint("layer ", i))
					ns[0].create(t, Request{Image: image(t, fmt.Sprint("app:", i)), Scope: ScopeAll})
				}
				time.Sleep(stallTime * 3 / 2)
				started := 0
				for i := range 2 * maxRunning {
					if ns[0].blobs.has(fmt.Sprint("layer ", i)) {
						started++
					}
				}
				if started != row.started {
					t.Errorf("the healthy node has %d images, want %d", started, row.started)
				}
			})
		})
	}
}

// A job waits for a node that has no room for its order.
func TestBusyNodeFailsNoJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		ns := startNodes(t, r, nodeSpec{"east", false}, nodeSpec{"east", true})
		for i := range maxOrders {
			release, _ := ns[1].orders.Try("r.example", strings.Repeat("x", i))
			time.AfterFunc(5*time.Minute, release)
		}
		if j := ns[0].await(t, ns[0].create(t, Request{Image: image(t, "app:1")}).ID); j.State != Succeeded {
			t.Errorf("%s: %s", j.State, j.Reason)
		}
	})
}

// Questions for the jobs of an owner that hangs do not pile up at the admin port or the preheat
// address.
func TestFewQuestionsWaitForHangingOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := startNodes(t, newOrigin(t), nodeSpec{"east", true}, nodeSpec{"east", true})
		synctest.Wait()
		ns[1].host.SetStreamHandler(Protocol, func(network.Stream) {})
		id := newID(ns[1].tag, 1)
		for range maxPeerInbound {
			go func() { _, _ = ns[0].Get(t.Context(), id) }()
		}
		synctest.Wait()
		begun := time.Now()
		if _, err := ns[0].Get(t.Context(), id); !errors.Is(err, ErrAway) || time.Since(begun) > 0 {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
	})
}
