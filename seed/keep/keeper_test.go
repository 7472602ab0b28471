package keep

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/seed/preheat"
)

// registry has the digests of all images, and counts the nodes that fetch.
type registry struct {
	mu            sync.Mutex
	tags          map[string]digest.Digest
	stale         digest.Digest // if not "", what other nodes say about every tag
	running, peak int
}

func (r *registry) push(image, content string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tags["r.example/"+image] = digest.FromString(content)
}

// images implements Images for one node. A fetch takes a minute, or for ever if the name of the
// image has the word hangs.
type images struct {
	registry *registry
	mu       sync.Mutex
	here     map[string]digest.Digest
	fetched  []string
	fail     error
	held     int // images, in the last call of Hold
}

func (i *images) Digest(_ context.Context, image preheat.Image, now bool) (digest.Digest, error) {
	i.registry.mu.Lock()
	defer i.registry.mu.Unlock()
	d, ok := i.registry.tags[image.String()]
	if !ok {
		return "", preheat.ErrUnknown
	}
	if i.registry.stale != "" && !now {
		return i.registry.stale, nil
	}
	return d, nil
}

func (i *images) Has(_ context.Context, r preheat.Request, d digest.Digest) (bool, []preheat.Want, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.here[r.Image.String()] == d, nil, nil
}

func (i *images) Fits(context.Context, []preheat.Want) error { return nil }

func (i *images) Hold(_ context.Context, kept map[preheat.Image]digest.Digest) (gone []preheat.Image, _ error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.held = len(kept)
	for image, d := range kept {
		if i.here[image.String()] != d {
			gone = append(gone, image)
		}
	}
	return gone, nil
}

func (i *images) CancelKept(func(preheat.Image, preheat.Scope) bool) {}

func (i *images) FetchHere(ctx context.Context, r preheat.Request, d digest.Digest) (string, error) {
	return "", i.fetch(ctx, r, d)
}

func (i *images) fetch(ctx context.Context, r preheat.Request, d digest.Digest) error {
	i.mu.Lock()
	fail := i.fail
	i.mu.Unlock()
	if fail != nil {
		return fail
	}
	if strings.Contains(r.Image.String(), "hangs") {
		<-ctx.Done()
		return ctx.Err()
	}
	i.registry.count(1)
	defer i.registry.count(-1)
	if !sleep.For(ctx, time.Minute) {
		return ctx.Err()
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.here[r.Image.String()] = d
	i.fetched = append(i.fetched, r.Image.Repository)
	return nil
}

func (r *registry) count(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running += n
	r.peak = max(r.peak, r.running)
}

// fetches returns how many fetches run, and how many ran at once at most.
func (r *registry) fetches() (running, peak int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.running, r.peak
}

// remove deletes an image from the node, as a kubelet does when its disk is full.
func (i *images) remove(image string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.here, "r.example/"+image)
}

type testNode struct {
	*Keeper
	images *images
	host   host.Host
	cfg    Config
	stop   func()
}

func (n *testNode) start(t *testing.T) {
	t.Helper()
	k, err := New(n.cfg, n.host, n.images)
	if err != nil {
		t.Fatal(err)
	}
	n.Keeper = k
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- k.Run(ctx) }()
	n.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func (n *testNode) keep(t *testing.T, image string) {
	t.Helper()
	n.keepFor(t, image, "")
}

func (n *testNode) keepFor(t *testing.T, image string, scope preheat.Scope) {
	t.Helper()
	i, err := preheat.ParseImage("r.example/"+image, "")
	if err == nil {
		_, err = n.Keep(preheat.Request{Image: i, Scope: scope, Unpack: true}, false)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (n *testNode) end(t *testing.T, image string) {
	t.Helper()
	i, err := preheat.ParseImage("r.example/"+image, "")
	if err == nil {
		err = n.End(i, "")
	}
	if err != nil {
		t.Fatal(err)
	}
}

// state returns the states of all wishes for a node.
func (n *testNode) state() (out []State) {
	for _, r := range n.Reports() {
		out = append(out, r.State)
	}
	return out
}

// newNodes makes nodes in one zone, all connected to the first. Call it within a synctest bubble. The test
// starts them.
func newNodes(t *testing.T, r *registry, count int) []*testNode {
	t.Helper()
	hosts, closeNetwork := hosttest.New(t, count, 100, time.Millisecond)
	var members []preheat.Member
	for _, h := range hosts {
		members = append(members, preheat.Member{ID: h.ID(), Zone: "z", Addrs: h.Addrs()})
	}
	settled := make(chan struct{})
	close(settled)
	var out []*testNode
	for i, h := range hosts {
		out = append(out, &testNode{host: h, images: &images{registry: r, here: map[string]digest.Digest{}}, stop: func() {}, cfg: Config{
			File: filepath.Join(t.TempDir(), "kept"), Self: members[i], Settled: settled, Unpack: true,
			Members: func() []preheat.Member { return slices.Delete(slices.Clone(members), i, i+1) },
		}})
	}
	t.Cleanup(func() {
		for _, n := range out {
			n.stop()
			n.host.Close()
		}
		closeNetwork()
	})
	return out
}

// join starts nodes and connects them to a running one, if there is one.
func join(t *testing.T, running *testNode, nodes ...*testNode) {
	t.Helper()
	for _, n := range nodes {
		n.start(t)
		if running == nil {
			running = n
			continue
		}
		if err := n.host.Connect(t.Context(), peer.AddrInfo{ID: running.host.ID(), Addrs: running.host.Addrs()}); err != nil {
			t.Fatal(err)
		}
	}
}

// allReady returns an error unless all nodes have this many images ready, and wait for no others.
func allReady(nodes []*testNode, images int) error {
	for i, n := range nodes {
		if got := n.state(); len(got) != images || slices.ContainsFunc(got, func(s State) bool { return s != Ready }) {
			return fmt.Errorf("node %d: %v", i, n.Reports())
		}
	}
	return nil
}

// Wishes reach nodes that join later, and survive as long as one node has them.
func TestWishesSpreadAndSurvive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{tags: map[string]digest.Digest{}}
		r.push("app:v7", "seven")
		r.push("base:1", "one")
		nodes := newNodes(t, r, 3)
		join(t, nil, nodes[0], nodes[1])
		nodes[0].keep(t, "base:1")
		time.Sleep(time.Second)
		nodes[1].keep(t, "app:v7")
		time.Sleep(3 * time.Minute)
		if err := allReady(nodes[:2], 2); err != nil {
			t.Error(err)
		}
		nodes[0].stop()
		nodes[1].stop()
		join(t, nil, nodes[1], nodes[2])
		time.Sleep(3 * time.Minute)
		if err := allReady(nodes[1:], 2); err != nil {
			t.Error(err)
		}
		if got := nodes[2].images.fetched; !slices.Equal(got, []string{"base", "app"}) {
			t.Errorf("fetched %v, want the oldest wish first", got)
		}
		nodes[1].end(t, "app:v7")
		join(t, nodes[2], nodes[0]) // it was away, and has the wish in its file
		time.Sleep(2 * time.Minute)
		if err := allReady(nodes, 1); err != nil {
			t.Error(err)
		}
	})
}

// A tag that moves is followed, and an image that was removed comes back. What fails is tried again.
func TestNodeKeepsImageReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{tags: map[string]digest.Digest{}}
		r.push("app:main", "one")
		n := newNodes(t, r, 1)[0]
		n.images.fail = errors.New("the disk is full")
		n.start(t)
		n.keep(t, "app:main")
		time.Sleep(time.Minute)
		if got := n.Reports(); len(got) != 1 || got[0].State != Failed || got[0].Reason != "the disk is full" {
			t.Errorf("%+v", got)
		}
		n.images.mu.Lock()
		n.images.fail = nil
		n.images.mu.Unlock()
		for i, change := range []func(){
			func() {},
			func() { r.push("app:main", "two") },
			func() { n.images.remove("app:main") },
		} {
			change()
			time.Sleep(2 * checkInterval)
			if err := allReady([]*testNode{n}, 1); err != nil || len(n.images.fetched) != i+1 {
				t.Errorf("change %d: fetched %d times, %v", i, len(n.images.fetched), err)
			}
		}
	})
}

// An ended wish stops the fetch that is under way.
func TestEndStopsFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{tags: map[string]digest.Digest{}}
		r.push("app:v7", "seven")
		nodes := newNodes(t, r, 2)
		join(t, nil, nodes...)
		nodes[0].keep(t, "app:v7")
		time.Sleep(30 * time.Second)
		if n, _ := r.fetches(); n != 2 {
			t.Fatalf("%d fetches run, want 2", n)
		}
		nodes[1].end(t, "app:v7")
		time.Sleep(time.Second)
		if n, _ := r.fetches(); n != 0 || len(nodes[0].Reports()) != 0 {
			t.Errorf("%d fetches run, %+v", n, nodes[0].Reports())
		}
	})
}

// Only atOnce nodes of a zone fetch at the same time: all but two of them are busy. In the end all nodes
// have the image.
func TestFewNodesOfZoneFetchAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &registry{tags: map[string]digest.Digest{}}
		r.push("app:v7", "seven")
		nodes := newNodes(t, r, 4)
		join(t, nil, nodes...)
		for _, n := range nodes { // one of them counts
			for range atOnce - 2 {
				if _, err := n.grantTurn(subjectOf(Wish{Image: "r.example/app:v7"})); err != nil {
					t.Fatal(err)
				}
			}
		}
		nodes[0].keep(t, "app:v7")
		time.Sleep(4 * time.Minute)
		_, peak := r.fetches()
		if err := allReady(nodes, 1); err != nil || peak != 2 {
			t.Errorf("%d fetched at once, want 2: %v", peak, err)
		}
	})
}
