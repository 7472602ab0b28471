package exchange

import (
	"context"
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// leavePartial puts the first n pieces of a blob on a node's disk, as an earlier run would have.
func leavePartial(t *testing.T, a *node, d digest.Digest, data []byte, n int) {
	t.Helper()
	size := int64(len(data))
	l := swarm.LayoutOf(size)
	partial, err := a.st.Begin(d, size, l.PieceSize)
	if err != nil {
		t.Fatal(err)
	}
	for i := range n {
		off, k := l.Span(swarm.PieceIndex(i))
		sum := sha256.Sum256(data[off : off+k])
		att, err := a.notary.attest(d, size, swarm.PieceIndex(i), sum)
		if err != nil {
			t.Fatal(err)
		}
		if err := partial.WritePiece(i, data[off:off+k], sum, att.Proof()); err != nil {
			t.Fatal(err)
		}
	}
	if err := partial.Close(); err != nil {
		t.Fatal(err)
	}
}

// If a restarted node has a part of a blob on disk, peers find that part and read it.
// The origin sends only the missing pieces, once, and a client of the restarted node gets them
// from the peers.
func TestPartialIsSharedAfterRestart(t *testing.T) {
	data, d := content(8<<20, 40) // 16 pieces
	o := newOrigin(data)
	table := newTable()
	pa, pb := &fakeProviders{table: table, parts: make(chan digest.Digest, 8)}, &fakeProviders{table: table}
	a := startNode(t, nodeConfig{zone: "a", origin: o, find: pa, edit: func(c *Config) { c.Reannounce = time.Hour }})
	b := startNode(t, nodeConfig{zone: "a", origin: o, find: pb})
	pa.self = peer.AddrInfo{ID: a.host.ID(), Addrs: a.host.Addrs()}
	pb.self = peer.AddrInfo{ID: b.host.ID(), Addrs: b.host.Addrs()}
	leavePartial(t, a, d, data, 10)
	mesh(t, a, b)
	if got := <-pa.parts; got != d {
		t.Errorf("announced a part of %s", got)
	}
	if st := a.Status(); len(st.Pulls) != 0 {
		t.Errorf("a shared partial blob is shown as a pull: %+v", st.Pulls)
	}
	b.mustPull(want(d, -1), data)
	const had = 10 * 512 << 10
	if in := b.Status().BytesIn; in.Zone != had || in.Origin != int64(len(data))-had {
		t.Errorf("in %+v, want %d from the partial holder", in, had)
	}
	a.mustPull(want(d, -1), data)
	if in := a.Status().BytesIn; in.Zone != int64(len(data))-had || in.Origin != 0 {
		t.Errorf("the partial holder: in %+v", in)
	}
}

// If a client wants a blob for which there is no room on disk, a partial blob that is only shared
// with peers is deleted.
func TestSharedPartialMakesRoom(t *testing.T) {
	old, od := content(8<<20, 41)
	data, d := content(8<<20, 42)
	o := newOrigin(data)
	a := startNode(t, nodeConfig{zone: "a", origin: o, capacity: 12 << 20})
	b := startNode(t, nodeConfig{zone: "a"})
	leavePartial(t, a, od, old, 10)
	mesh(t, a, b)
	info, err := a.st.Stat(od)
	if err != nil {
		t.Fatal(err)
	}
	if p := a.sharePartial(context.Background(), info); p == nil {
		t.Fatal("not opened for peers")
	}
	a.mustPull(want(d, -1), data)
	if _, err := a.st.Stat(od); err == nil {
		t.Error("the partial is still there")
	}
}

// A client gets a blob that it asks for just while the blob's shared pull ends.
func TestWantWhileSharingEnds(t *testing.T) {
	data, d := content(4<<20, 43)
	a := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data)})
	leavePartial(t, a, d, data, 5)
	info, err := a.st.Stat(d)
	if err != nil {
		t.Fatal(err)
	}
	p := a.sharePartial(context.Background(), info)
	if p == nil {
		t.Fatal("not opened for peers")
	}
	pulled := make(chan error, 1)
	go func() {
		got, err := a.pull(want(d, -1))
		if err == nil && len(got) != len(data) {
			err = fmt.Errorf("%d bytes", len(got))
		}
		pulled <- err
	}()
	a.endSharing(p)
	if err := <-pulled; err != nil {
		t.Errorf("pull: %v", err)
	}
	if again := a.sharePartial(context.Background(), store.Info{Digest: d, Size: info.Size, PieceSize: info.PieceSize}); again != nil {
		t.Error("shared twice")
	}
}

// A node shares maxShared partial blobs at a time, and the next ones when those have had their turn. It
// remembers none that has left the disk.
func TestPartialsAreSharedInTurn(t *testing.T) {
	a := startNode(t, nodeConfig{zone: "a"})
	mesh(t, a, startNode(t, nodeConfig{zone: "a"}))
	for i := range maxShared + 3 {
		data, d := content(2<<20, byte(i))
		leavePartial(t, a, d, data, 1)
	}
	for _, want := range []int{maxShared, 3, 0} {
		a.announcePartials(t.Context())
		if got := len(a.pulls.list()); got != want {
			t.Errorf("%d blobs are shared, want %d", got, want)
		}
		a.closeShared()
	}
	for _, b := range a.st.List() {
		if err := a.st.Delete(b.Digest); err != nil {
			t.Fatal(err)
		}
	}
	if a.announcePartials(t.Context()); len(a.pulls.shared) > 0 {
		t.Errorf("%d deleted blobs are remembered", len(a.pulls.shared))
	}
}
