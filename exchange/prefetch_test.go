package exchange

import (
	"context"
	"errors"
	"io"
	"maps"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// holdAfter makes the answers that begin from now on stop after n bytes, until release is called.
func (o *fakeOrigin) holdAfter(n int64) (release func()) {
	gate := make(chan struct{})
	o.mu.Lock()
	defer o.mu.Unlock()
	o.gate, o.before = gate, n
	return func() { close(gate) }
}

// awaitHave waits until the node's only pull has so many bytes.
func (n *node) awaitHave(bytes int64) {
	n.t.Helper()
	testkit.Eventually(n.t, "a part of the blob", func() bool {
		pulls := n.Status().Pulls
		return len(pulls) == 1 && pulls[0].Have >= bytes
	})
}

// wantSources reads a blob, and checks how many bytes its client is told came from each source.
func (n *node) wantSources(w fetch.Request, want map[string]int64) {
	n.t.Helper()
	ctx, delivery := WithDelivery(n.t.Context())
	h, err := n.Open(ctx, w)
	if err != nil {
		n.t.Fatal(err)
	}
	defer h.Close()
	if err := h.WriteRange(ctx, io.Discard, 0, -1); err != nil {
		n.t.Fatal(err)
	}
	got := map[string]int64{}
	from, _ := delivery.Total()
	for supplier, s := range from {
		if s.Bytes > 0 {
			got[supplier.Source] += s.Bytes
		}
	}
	if !maps.Equal(got, want) {
		n.t.Errorf("the bytes came from %v, want %v", got, want)
	}
}

func TestPrefetchedBytesKeepTheirSource(t *testing.T) {
	const size = 3<<20 + 5
	data, d := content(size, 31)
	for name, authorization := range map[string]string{"public": "", "private": "Basic good"} {
		t.Run(name, func(t *testing.T) {
			o := newOrigin(data)
			o.auth = authorization
			first, second := startNode(t, nodeConfig{origin: o}), startNode(t, nodeConfig{origin: o, edit: func(c *Config) { c.Swarm.WaitForPeers = true }})
			w := want(d, size)
			w.Authorization = authorization
			check := func(n *node, source string) {
				if err := n.Prefetch(t.Context(), w)(); err != nil {
					t.Fatal(err)
				}
				n.wantSources(w, map[string]int64{source: size})
				if s := n.Status(); s.PrefetchedBytes != size || s.PrefetchedUnusedBytes != 0 || s.BytesIn.Disk != 0 {
					t.Errorf("from %s: %+v", source, s)
				}
				n.wantSources(w, map[string]int64{fromDisk: size})
				if _, public := n.Stat(testRepository, d); public != (authorization == "") {
					t.Errorf("stored as a public blob: %v", public)
				}
			}
			check(first, fromOrigin)
			mesh(t, first, second)
			check(second, fromZone)
		})
	}
}

func TestPrefetchEndsWhenItsLastClientLeaves(t *testing.T) {
	data, d := content(8<<20, 32)
	o := newOrigin(data)
	o.holdAfter(2 << 20)
	n := startNode(t, nodeConfig{origin: o})
	first, leaveFirst := context.WithCancel(t.Context())
	second, leaveSecond := context.WithCancel(t.Context())
	waitFirst, waitSecond := n.Prefetch(first, want(d, 8<<20)), n.Prefetch(second, want(d, 8<<20))
	leaveFirst()
	if err := waitFirst(); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	n.awaitHave(2 << 20)
	leaveSecond()
	if err := waitSecond(); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the end of the prefetch", func() bool {
		s := n.Status()
		return len(s.Pulls) == 0 && o.open.Load() == 0 && s.PrefetchedUnusedBytes >= 2<<20
	})
	if s := n.Status(); s.PrefetchedBytes != s.PrefetchedUnusedBytes || s.PrefetchedBytes > o.sent.Load() {
		t.Errorf("the origin sent %d bytes: %+v", o.sent.Load(), s)
	}
}

func TestPrefetchEndsAtTheSeed(t *testing.T) {
	data, d := content(8<<20, 40)
	o := newOrigin(data)
	release := o.holdAfter(2 << 20)
	seed, host := startNode(t, nodeConfig{origin: o, seed: true}), startNode(t, nodeConfig{origin: o})
	mesh(t, seed, host)
	ctx, leave := context.WithCancel(t.Context())
	wait := host.Prefetch(ctx, want(d, 8<<20))
	host.awaitHave(2 << 20)
	leave()
	_ = wait()
	testkit.Eventually(t, "the end at the seed", func() bool { return len(seed.Status().Pulls) == 0 && o.open.Load() == 0 })
	release()
	if _, complete := seed.Stat(testRepository, d); complete {
		t.Error("the seed has read all of the blob")
	}
	host.mustPull(want(d, 8<<20), data)
}

func TestNoPrefetchFromRegistryThatRefusesTheSeed(t *testing.T) {
	lower, lowerDigest := content(1<<20, 41)
	upper, upperDigest := content(1<<20, 42)
	o := newOrigin(lower, upper)
	refused := func(c *Config) { c.Throttled = func(string) bool { return true } }
	seed, host := startNode(t, nodeConfig{origin: o, seed: true, edit: refused}), startNode(t, nodeConfig{origin: o})
	mesh(t, seed, host)
	host.mustPull(want(lowerDigest, 1<<20), lower)
	for _, n := range []*node{seed, host} {
		if err := n.Prefetch(t.Context(), want(upperDigest, 1<<20))(); !errors.Is(err, errThrottled) {
			t.Errorf("the prefetch ended with %v", err)
		}
	}
	host.mustPull(want(upperDigest, 1<<20), upper)
}

// Rate limits go by the class of the pull.
func TestClientTakesPrefetchToTheForeground(t *testing.T) {
	data, d := content(8<<20, 33)
	o := newOrigin(data)
	release := o.holdAfter(2 << 20)
	n := startNode(t, nodeConfig{origin: o})
	ctx, leave := context.WithCancel(t.Context())
	wait := n.Prefetch(ctx, want(d, 8<<20))
	n.awaitHave(2 << 20)
	if c := n.pulls.get(nameOf(d)).users.class(); c != swarm.Background {
		t.Errorf("class %d without a client", c)
	}
	h, err := n.Open(t.Context(), want(d, 8<<20))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	if c := n.pulls.get(nameOf(d)).users.class(); c != swarm.Foreground {
		t.Errorf("class %d with a client", c)
	}
	leave()
	_ = wait()
	release()
	if err := h.WriteRange(t.Context(), io.Discard, 0, -1); err != nil {
		t.Errorf("after the end of the prefetch: %v", err)
	}
	if s := n.Status(); s.PrefetchedBytes < 2<<20 || s.PrefetchedUnusedBytes != 0 {
		t.Errorf("%+v", s)
	}
}

func TestFailedPrefetchLeavesNothingForTheClient(t *testing.T) {
	data, d := content(3<<20, 34)
	for name, failure := range map[string]error{"not found": errNotFoundAtOrigin, "denied": errDenied, "unreachable": io.ErrClosedPipe} {
		t.Run(name, func(t *testing.T) {
			o := newOrigin(data)
			o.fail = failure
			n := startNode(t, nodeConfig{origin: o})
			if err := n.Prefetch(t.Context(), want(d, 3<<20))(); !errors.Is(err, failure) {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the end of the pull", func() bool { return len(n.Status().Pulls) == 0 })
			o.mu.Lock()
			o.fail = nil
			o.mu.Unlock()
			n.wantSources(want(d, 3<<20), map[string]int64{fromOrigin: 3 << 20})
		})
	}
}

func TestPrefetchGivesItsRoomToAClient(t *testing.T) {
	upper, upperDigest := content(6<<20, 35)
	awaited, awaitedDigest := content(6<<20, 36)
	o := newOrigin(upper, awaited)
	o.holdAfter(1 << 20)
	n := startNode(t, nodeConfig{origin: o, capacity: 8 << 20})
	wait := n.Prefetch(t.Context(), want(upperDigest, 6<<20))
	n.awaitHave(1 << 20)
	ended := make(chan error)
	go func() { ended <- wait() }()
	o.holdAfter(0)()
	n.mustPull(want(awaitedDigest, 6<<20), awaited)
	if s := n.Status(); s.StreamedBytes != 0 || s.NotKept != nil {
		t.Fatalf("the client's blob was streamed: %+v", s)
	}
	if err := <-ended; !errors.Is(err, store.ErrNoSpace) {
		t.Errorf("the prefetch ended with %v", err)
	}
}

func TestFullCacheHasRoomForPrefetches(t *testing.T) {
	data, stored := content(4<<20, 37)
	_, a := content(1, 38)
	_, b := content(2, 39)
	n := startNode(t, nodeConfig{origin: newOrigin(data), capacity: 8 << 20})
	if err := n.Fetch(t.Context(), want(stored, 4<<20), nil); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "room in place of the blob, once its pull has let it go", func() bool {
		return n.HasRoom([]fetch.Request{want(a, 5<<20)})
	})
	for _, row := range []struct {
		name  string
		wants []fetch.Request
		room  bool
	}{
		{"a stored blob needs none", []fetch.Request{want(stored, 4<<20), want(a, 4<<20)}, true},
		{"each alone would fit", []fetch.Request{want(a, 5<<20), want(b, 5<<20)}, false},
		{"sizes that overflow", []fetch.Request{want(a, 1<<62), want(b, 1<<62)}, false},
	} {
		if room := n.HasRoom(row.wants); room != row.room {
			t.Errorf("%s: %v", row.name, room)
		}
	}
}
