package exchange

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/fetch"
)

// Requests beyond Config.MaxUploads are refused at once, and the answer says when to try again.
func TestMaxUploads(t *testing.T) {
	data, d := content(3<<20, 80)
	limits := pace.NewLimits(0, 0, 0, 0)
	a, _ := holder(t, data, func(c *Config) { c.MaxUploads, c.Limits = 1, limits })
	b := startNode(t, nodeConfig{zone: "a", edit: func(c *Config) { c.Swarm.AskAll = 1 }}) // else it also keeps a connection open
	mesh(t, a, b)
	limits.Upload.SetRate(64 << 10) // so that the first upload takes seconds
	first, err := b.getPiece(t.Context(), a.self, d, 0, nil)
	if err != nil || first.StatusCode != http.StatusOK {
		t.Fatalf("the first: %v, %v", first, err)
	}
	second, err := b.getPiece(t.Context(), a.self, d, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	dataport.Discard(second)
	wait, _ := wire.ParseBusy(second.Header)
	if second.StatusCode != http.StatusServiceUnavailable || wait <= 0 || second.Header.Get("Retry-After") != "1" {
		t.Errorf("the second: %s %v", second.Status, second.Header)
	}
	limits.Upload.SetRate(0)
	if n, err := io.Copy(io.Discard, first.Body); err != nil || n != first.ContentLength {
		t.Errorf("the first: %d bytes, %v", n, err)
	}
	_ = first.Body.Close()
	testkit.Eventually(t, "the second request to be served", func() bool {
		resp, err := b.getPiece(t.Context(), a.self, d, 1, nil)
		if err != nil {
			return false
		}
		dataport.Discard(resp)
		return resp.StatusCode == http.StatusOK
	})
}

// Open returns ErrBusy beyond Config.MaxWaiting handles of blobs that are on their way. Blobs on
// disk are always served.
func TestMaxWaiting(t *testing.T) {
	kept, k := content(2<<20, 82)
	data, d := content(2<<20, 83)
	o := newOrigin(kept, data)
	n := startNode(t, nodeConfig{zone: "a", origin: o, edit: func(c *Config) { c.MaxWaiting = 2 }})
	n.mustPull(want(k, int64(len(kept))), kept)
	testkit.Eventually(t, "the complete blob on disk", func() bool { _, ok := n.Stat(testRepository, k); return ok })
	gate := make(chan struct{})
	o.mu.Lock()
	o.gate = gate
	o.mu.Unlock()
	var open []*Handle
	for range 2 {
		h, err := n.Open(t.Context(), want(d, int64(len(data))))
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, h)
	}
	if _, err := n.Open(t.Context(), want(d, int64(len(data)))); !errors.Is(err, ErrBusy) {
		t.Errorf("the third: %v", err)
	}
	n.mustPull(want(k, int64(len(kept))), kept)
	_ = open[0].Close()
	close(gate)
	n.mustPull(want(d, int64(len(data))), data)
	_ = open[1].Close()
	_ = open[1].Close() // closing a handle again frees no second place
	if got := n.waiting.Load(); got != 0 {
		t.Errorf("%d handles count as open", got)
	}
}

// Answers of a registry that hang may hold all memory for pieces. A blob comes from a healthy peer and
// from the registry all the same, and further answers that hang take only a block each.
func TestFullBuffersHoldUpNobody(t *testing.T) {
	const hanging = 100
	atPeer, peerDigest := content(4<<20, 200)
	atOrigin, originDigest := content(4<<20, 201)
	o := newOrigin(atOrigin)
	a, b := startNode(t, nodeConfig{zone: "a", origin: o}), startNode(t, nodeConfig{zone: "a", origin: newOrigin(atPeer)})
	b.mustPull(want(peerDigest, -1), atPeer)
	mesh(t, a, b)
	a.buffers.lent.Add(bufferBytes)

	gate := make(chan struct{})
	var pulls sync.WaitGroup
	defer pulls.Wait()
	defer close(gate)
	for i := range hanging {
		data, d := content(1<<20, byte(i))
		o.mu.Lock()
		o.blobs[d], o.gate = data, gate
		o.mu.Unlock()
		pulls.Go(func() { a.mustPull(want(d, 1<<20), data) })
	}
	blocks := hanging * wire.BlockSize(1<<20)
	testkit.Eventually(t, "a block for each answer", func() bool { return a.buffers.lent.Load() == bufferBytes+blocks })
	o.mu.Lock()
	o.gate = nil
	o.mu.Unlock()

	a.mustPull(fetch.Request{Ref: testRepository, Digest: peerDigest, Size: -1, From: fetch.Peers | fetch.Seeds}, atPeer)
	a.mustPull(want(originDigest, -1), atOrigin)
	if blamed := a.Status().Quarantined; len(blamed) > 0 {
		t.Errorf("quarantined: %+v", blamed)
	}
}

// A deadline does not expire while it is paused, and has as much time left afterwards as before.
func TestPausedDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, expired := time.Now(), make(chan struct{})
		resume := newDeadline(time.Second, func() { close(expired) }).pause()
		time.Sleep(time.Minute)
		resume()
		if <-expired; time.Since(began) != time.Minute+time.Second {
			t.Errorf("expired after %v", time.Since(began))
		}
	})
}
