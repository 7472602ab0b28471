package preheat

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/opencontainers/go-digest"
)

// fakeRuntime records what it is asked to pull.
type fakeRuntime struct {
	mu     sync.Mutex
	pulled []string // "IMAGE AUTHORIZATION"
	fail   error
	takes  time.Duration // for each image
}

func (r *fakeRuntime) Has(context.Context, string, digest.Digest) (bool, error) { return false, nil }

func (r *fakeRuntime) Pull(_ context.Context, image, authorization string) error {
	r.mu.Lock()
	r.pulled = append(r.pulled, image+" "+authorization)
	r.mu.Unlock()
	time.Sleep(r.takes)
	return r.fail
}

// A runtime that takes long does not count as hanging, or it would get the images of all queued jobs at once.
func TestSlowRuntimeGetsFewImagesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		ns := startNodes(t, r, nodeSpec{"east", false}, nodeSpec{"east", true})
		runtime := &fakeRuntime{takes: 4 * stallTime}
		ns[1].cfg.Runtime = runtime
		var last Job
		for i := range 2 * maxRunning {
			r.pushImage("app", fmt.Sprint(i), fmt.Sprint("layer ", i))
			last = ns[0].create(t, Request{Image: image(t, fmt.Sprint("app:", i)), Scope: ScopeSeeds, Unpack: true})
		}
		time.Sleep(3 * stallTime)
		runtime.mu.Lock()
		if len(runtime.pulled) != maxRunning {
			t.Errorf("the runtime unpacks %d images at once", len(runtime.pulled))
		}
		runtime.mu.Unlock()
		ns[0].await(t, last.ID)
	})
}

// The runtime of each host that allows it pulls the image, with the credentials of that host alone. The
// others say why they have not unpacked it.
func TestPreheatUnpacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("secret/app", "v7", "layer")
		r.makePrivate("secret/app", "Basic eDp5")
		r.own = "Basic eDp5"
		nodes := startNodes(t, r, nodeSpec{zone: "a"}, nodeSpec{zone: "a"}, nodeSpec{zone: "a"}, nodeSpec{zone: "a"}, nodeSpec{zone: "a"})
		runtimes := make([]fakeRuntime, 3)
		for i := range runtimes {
			nodes[i].cfg.Runtime = &runtimes[i]
		}
		runtimes[2].fail = errors.New("the disk is full")
		nodes[4].stop()
		nodes[4].host.SetStreamHandler(Protocol, func(s network.Stream) { // a node of an earlier release
			if _, err := readOpening(s); err != nil {
				t.Error(err)
			}
			_, _ = s.Write([]byte(`{"report":{"layer":0,"state":"succeeded"}}` + "\n" + `{"report":{"layer":1,"state":"succeeded"}}` + "\n" + `{"done":true}` + "\n"))
			_ = s.Close()
		})
		job := nodes[0].create(t, Request{Image: image(t, "secret/app:v7"), Unpack: true})
		job = nodes[0].await(t, job.ID)
		if len(job.Nodes) != len(nodes) {
			t.Fatalf("%d nodes, want all", len(job.Nodes))
		}
		for i, want := range []string{"", "", "the disk is full", "start meshd with --runtime-socket", "version of meshd"} {
			n := job.Nodes[i]
			if (n.State == Succeeded) != (want == "") || !strings.Contains(n.Reason, want) || strings.Count(n.Reason, "not unpacked") > 1 {
				t.Errorf("node %d: %s %q, want %q", i, n.State, n.Reason, want)
			}
		}
		for i := range 2 {
			if got := strings.Join(runtimes[i].pulled, ","); got != "r.example/secret/app:v7 Basic eDp5" {
				t.Errorf("runtime %d was asked for %q", i, got)
			}
		}
	})
}

// A peer names an image by its tag or digest, and nothing else.
func TestOrderNamesOneImage(t *testing.T) {
	for _, bad := range []string{"v7@sha256:0", "../v7", "v7 ", "v7/x", "x:v7", "@v7", "sha256:0"} {
		o := fetchOrder{Repository: Repository{"r.example", "app"}, Unpack: bad}
		if o.valid() == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
