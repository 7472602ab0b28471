package exchange

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
)

// wantPart returns a request for only n bytes of a blob, from offset off. size is that of the whole
// blob.
func wantPart(d digest.Digest, size int, off, n int64) fetch.Request {
	w := want(d, int64(size))
	return withRange(w, off, n)
}

func withRange(w fetch.Request, off, n int64) fetch.Request {
	w.Extent = fetch.OnlyRanges
	w.Ranges = []byterange.Span{{Off: off, Len: n}}
	return w
}

// pullPart reads a part of a blob through the node and compares it with data.
func (n *node) pullPart(t testing.TB, data []byte, d digest.Digest, off, length int64, sparse bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	w := wantPart(d, len(data), off, length)
	if !sparse {
		w.Extent = fetch.RangesThenRest
	}
	h, err := n.Open(ctx, w)
	if err != nil {
		t.Fatalf("bytes %d+%d: %v", off, length, err)
	}
	defer h.Close()
	r, err := h.Reader(off, length)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer context.AfterFunc(ctx, func() { _ = r.Close() })()
	got, err := io.ReadAll(struct{ io.Reader }{r})
	if err != nil || !bytes.Equal(got, data[off:off+length]) {
		t.Fatalf("bytes %d+%d: %d bytes, %v", off, length, len(got), err)
	}
}

// covered returns how many bytes a node has to fetch for some parts of a blob: the size of all
// pieces that the parts touch, each counted once.
func covered(size int64, parts ...[2]int64) (sum int64) {
	l := swarm.LayoutOf(size)
	seen := map[swarm.PieceIndex]bool{}
	for _, p := range parts {
		for i := l.Piece(p[0]); i <= l.Piece(p[0]+p[1]-1); i++ {
			if _, n := l.Span(i); !seen[i] {
				seen[i] = true
				sum += n
			}
		}
	}
	return sum
}

// To read a part of a blob, a node fetches only the pieces that the part touches, and each only
// once. That includes the end of the blob, where lazy pullers read an index. If a client then
// wants the whole blob, these unverified pieces are read again, and the metrics say so.
func TestPartsCostOnlyTheirPieces(t *testing.T) {
	data, d := content(12<<20+100, 1)
	size := int64(len(data))
	parts := [][2]int64{{size - 51, 51}, {5 << 20, 10}, {5<<20 + 10, 10}, {2<<20 - 1, 2}, {0, 1}, {7 << 20, 2<<20 + 5}, {size - 51, 51}}
	o := newOrigin(data)
	n := startNode(t, nodeConfig{zone: "a", origin: o})
	for i, p := range parts {
		n.pullPart(t, data, d, p[0], p[1], true)
		want := covered(size, parts[:i+1]...)
		if slices.Contains(parts[:i], p) {
			want += p[1] // repeated bytes are read again
		}
		o.awaitSent(t, want)
		if o.sent.Load() != want {
			t.Fatalf("after %v: the origin sent %d bytes, the pieces have %d", parts[:i+1], o.sent.Load(), want)
		}
	}
	if _, ok := n.Stat(testRepository, d); ok {
		t.Error("some parts count as the whole blob")
	}
	n.mustPull(want(d, size), data)
	testkit.Eventually(t, "the complete blob on disk", func() bool { _, ok := n.Stat(testRepository, d); return ok })
	if again := covered(size, parts...) + 51; o.sent.Load() != size+again || n.Status().OriginBytes["unverified"] != again {
		t.Errorf("the origin sent %s copies: %v", copies(o, data), n.Status().OriginBytes)
	}
}

// A part that is on disk from an earlier run is served without peers and origin.
func TestPartFromDisk(t *testing.T) {
	data, d := content(12<<20, 2)
	o := newOrigin(data)
	dir := t.TempDir()
	n := startNode(t, nodeConfig{zone: "a", origin: o, dir: dir})
	n.pullPart(t, data, d, 3<<20, 100, true)
	testkit.Eventually(t, "the piece on disk", func() bool { info, err := n.st.Stat(nameOf(d)); return err == nil && info.Have == swarm.MinPieceSize })
	n.stop()
	sent := o.sent.Load()
	o.mu.Lock()
	o.fail = errNotFoundAtOrigin
	o.mu.Unlock()
	n = startNode(t, nodeConfig{zone: "a", origin: o, dir: dir})
	n.pullPart(t, data, d, 3<<20+50, 100, true)
	if o.sent.Load() != sent {
		t.Error("the origin sent what is on disk")
	}
}

// If a client reads part of a blob and its request is for the rest too, the node then fetches the rest too,
// even after the client has left.
func TestRestFollowsPart(t *testing.T) {
	data, d := content(12<<20, 3)
	o := newOrigin(data)
	n := startNode(t, nodeConfig{zone: "a", origin: o})
	n.pullPart(t, data, d, 9<<20, 100, false)
	testkit.Eventually(t, "the complete blob on disk", func() bool { _, ok := n.Stat(testRepository, d); return ok })
	if o.sent.Load() != int64(len(data)) {
		t.Errorf("the origin sent %s copies", copies(o, data))
	}
}

// BenchmarkLazyPull reads like a stargz or SOCI snapshotter: the index at the end, then hundreds
// of small files in random order. It reports the time to the first byte, and the bytes that came
// as a share of the blob.
func BenchmarkLazyPull(b *testing.B) {
	const size, files, file = 256 << 20, 300, 16 << 10
	data, d := content(size, 4)
	rng := rand.New(rand.NewPCG(1, 2))
	hot := make([]int64, files) // what a program reads at its start lies in few places
	for i := range hot {
		hot[i] = (rng.Int64N(8)*31 + rng.Int64N(4)) << 20
	}
	var first, share float64
	for b.Loop() {
		o := newOrigin(data)
		n := startNode(b, nodeConfig{zone: "a", origin: o})
		start := time.Now()
		n.pullPart(b, data, d, size-51, 51, true)
		first += time.Since(start).Seconds()
		for _, off := range hot {
			n.pullPart(b, data, d, off, file, true)
		}
		share += float64(o.sent.Load()) / size
		n.stop()
	}
	b.ReportMetric(1000*first/float64(b.N), "ms/first-byte")
	b.ReportMetric(share/float64(b.N), "share-of-blob")
}

// Nodes that read parts get them from peers that have them. The origin sends each part once, and a
// seed does not fetch the whole blob for them.
func TestPartsInMesh(t *testing.T) {
	data, d := content(12<<20+100, 5)
	size := int64(len(data))
	for name, row := range map[string]struct{ seeds, holders int }{"with a seed": {1, 0}, "without seeds": {0, 0}, "a peer holds it": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			o := newOrigin(data)
			nodes := []*node{
				startNode(t, nodeConfig{zone: "a", origin: o, seed: row.seeds > 0}),
				startNode(t, nodeConfig{zone: "a", origin: o}), startNode(t, nodeConfig{zone: "b", origin: o}),
			}
			mesh(t, nodes...)
			want := covered(size, [2]int64{5 << 20, 10}, [2]int64{size - 51, 51})
			if row.holders > 0 {
				nodes[0].mustPull(fetch.Request{Digest: d, Size: size, Ref: wire.RefOf(testRef), From: fetch.Mesh}, data)
				want = size
			}
			for _, n := range nodes[1:] {
				start := time.Now()
				n.pullPart(t, data, d, 5<<20, 10, true)
				n.pullPart(t, data, d, size-51, 51, true)
				t.Logf("two parts after %v", time.Since(start).Round(time.Millisecond))
			}
			if o.sent.Load() != want {
				t.Errorf("the origin sent %d bytes, want %d", o.sent.Load(), want)
			}
			nodes[1].mustPull(fetch.Request{Digest: d, Size: size, Ref: wire.RefOf(testRef), From: fetch.Mesh}, data)
			if row.holders == 0 {
				want += size // nobody has verified the parts
			}
			if sent := o.sent.Load(); sent != want {
				t.Errorf("with the whole blob, the origin sent %d bytes, want %d", sent, want)
			}
		})
	}
}

// A client that reads all of a blob in several parts at once wants the whole blob: a seed fetches it.
func TestPartsThatCoverTheBlobAskSeeds(t *testing.T) {
	data, d := content(4<<20, 6)
	o := newOrigin(data)
	n, seed := startNode(t, nodeConfig{zone: "a", origin: o}), startNode(t, nodeConfig{zone: "a", origin: o, seed: true})
	mesh(t, n, seed)
	for _, part := range [][2]int64{{3 << 20, 1 << 20}, {0, 1 << 20}, {1 << 20, 2 << 20}} {
		h, err := n.Open(t.Context(), wantPart(d, len(data), part[0], part[1]))
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
	}
	testkit.Eventually(t, "the blob at the seed", func() bool { _, ok := seed.Stat(testRepository, d); return ok })
}
