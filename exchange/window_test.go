package exchange

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// shortLinger makes a node end a pull soon after its last reader has closed, but not before a
// client on a busy machine has opened its reader.
func shortLinger(c *Config) { c.Swarm.Linger = 500 * time.Millisecond }

// keepsNothing checks three things: the node has nothing of a blob on disk, its status says why,
// and it has freed all memory that the blob took.
func (n *node) keepsNothing(d digest.Digest) {
	n.t.Helper()
	if st := n.Status(); st.NotKept == nil || st.StreamedBytes == 0 {
		n.t.Errorf("status does not show it: %+v, %d bytes", st.NotKept, st.StreamedBytes)
	}
	testkit.Eventually(n.t, "the pull to end", func() bool { return n.pulls.get(nameOf(d)) == nil })
	testkit.Eventually(n.t, "the blob to leave the disk", func() bool { _, err := n.st.Stat(nameOf(d)); return errors.Is(err, store.ErrNotFound) })
	testkit.Eventually(n.t, "the memory to be freed", func() bool {
		all := n.storage.windows.TryAcquire(n.cfg.StreamBytes)
		if all {
			n.storage.windows.Release(n.cfg.StreamBytes)
		}
		return all
	})
}

// If a node has no room on disk for a blob, its clients still get the blob, from peers that store
// it. The origin sends the blob only once, whichever node asks first.
func TestNoRoomStreamsFromPeers(t *testing.T) {
	for _, row := range []struct {
		name       string
		size       int
		seed       bool   // the first node is a seed
		firstFull  bool   // the node without room pulls the blob before the others do
		withOthers bool   // all ask at once
		zone       string // of the node without room
		unsized    bool
	}{
		{name: "others have it", size: 20<<20 + 5, zone: "a"},
		{name: "others of another zone have it", size: 20<<20 + 5, zone: "b"},
		{name: "all at once", size: 20<<20 + 5, withOthers: true, zone: "a"},
		{name: "all at once over zones", size: 20<<20 + 5, withOthers: true, zone: "b"},
		{name: "first, with a seed", size: 20<<20 + 5, seed: true, firstFull: true, zone: "a"},
		{name: "first, with a seed in another zone", size: 20<<20 + 5, seed: true, firstFull: true, zone: "b"},
		{name: "first, with a seed, size unknown", size: 20<<20 + 5, seed: true, firstFull: true, zone: "a", unsized: true},
		{name: "first, one piece", size: 900_000, seed: true, firstFull: true, zone: "a"},
	} {
		t.Run(row.name, func(t *testing.T) {
			data, d := content(row.size, 11)
			o := newOrigin(data)
			a := startNode(t, nodeConfig{zone: "a", origin: o, seed: row.seed})
			b := startNode(t, nodeConfig{zone: "a", origin: o})
			full := startNode(t, nodeConfig{zone: row.zone, origin: o, capacity: 512 << 10, edit: shortLinger})
			mesh(t, a, b, full)
			w := want(d, int64(len(data)))
			if row.unsized {
				w.Size = -1
			}
			began := time.Now()
			switch {
			case row.firstFull:
				full.mustPull(w, data)
				pullAll([]*node{a, b}, w, data)
			case row.withOthers:
				together(o, []*node{a, b}, full, w, data)
			default:
				pullAll([]*node{a, b}, w, data)
				full.mustPull(w, data)
			}
			if o.sentWithoutRaces(t, len(data), began, a, b, full) != len(data) {
				t.Errorf("the origin sent %s copies", copies(o, data))
			}
			full.keepsNothing(d)
		})
	}
}

// together has all nodes pull a blob, and returns when all pulls have ended. The node without
// room, full, starts last, while the pulls of the others wait for the origin.
func together(o *fakeOrigin, others []*node, full *node, w fetch.Request, data []byte) {
	o.gate = make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() { pullAll(others, w, data) })
	testkit.Eventually(full.t, "the others to ask the origin", func() bool { return o.open.Load() > 0 })
	wg.Go(func() { full.mustPull(w, data) })
	testkit.Eventually(full.t, "a pull on the node without room", func() bool { return full.pulls.get(nameOf(w.Digest)) != nil })
	close(o.gate)
	wg.Wait()
}

// If a node has no room on disk for a blob, and no peers, its clients still get the blob from the
// origin, which sends it only once.
func TestNoRoomStreamsFromOrigin(t *testing.T) {
	data, d := content(40<<20+1, 12)
	for _, row := range []struct {
		name string
		edit func(*fakeOrigin)
		size int64
	}{
		{"plain", func(*fakeOrigin) {}, int64(len(data))},
		{"size unknown", func(*fakeOrigin) {}, -1},
		{"no ranges", func(o *fakeOrigin) { o.noRange = true }, int64(len(data))},
		{"no size", func(o *fakeOrigin) { o.noRange, o.noSize = true, true }, -1},
	} {
		t.Run(row.name, func(t *testing.T) {
			o := newOrigin(data)
			row.edit(o)
			n := startNode(t, nodeConfig{zone: "a", origin: o, capacity: 1 << 20, edit: shortLinger})
			n.mustPull(want(d, row.size), data)
			if c := copies(o, data); c != "1.0000" {
				t.Errorf("the origin sent %s copies", c)
			}
			n.keepsNothing(d)
		})
	}
}

// A blob that is not stored is fetched no faster than its readers read it, and takes no more
// memory than was reserved for it.
func TestNoRoomWaitsForReaders(t *testing.T) {
	data, d := content(64<<20, 13)
	o := newOrigin(data)
	n := startNode(t, nodeConfig{zone: "a", origin: o, capacity: 1 << 20, edit: shortLinger})
	h, err := n.Open(t.Context(), want(d, int64(len(data))))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	var readers []*Reader
	for _, part := range [][2]int64{{0, -1}, {30 << 20, 10 << 20}, {0, 1 << 20}} {
		r, err := h.Reader(part[0], part[1])
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		readers = append(readers, r)
	}
	p := n.pulls.get(nameOf(d))
	w := p.state.currentPieceStore().(*window)
	held := func() (bytes int64, full bool) {
		p.state.mu.Lock()
		defer p.state.mu.Unlock()
		for _, piece := range w.pieces {
			bytes += int64(len(piece.data))
		}
		return bytes, len(w.pieces) == w.now.Count() && w.now.Count() > 2
	}
	testkit.Eventually(t, "full windows", func() bool { _, full := held(); return full })
	if got, _ := held(); got > w.reserved {
		t.Errorf("%d bytes in memory, %d reserved", got, w.reserved)
	}
	read := func(i int, off, n int64) {
		t.Helper()
		got, err := io.ReadAll(struct{ io.Reader }{readers[i]})
		if err != nil || !bytes.Equal(got, data[off:off+n]) {
			t.Errorf("reader %d: %d bytes, %v", i, len(got), err)
		}
		_ = readers[i].Close()
	}
	read(2, 0, 1<<20) // the last reader first: each reader has pieces in memory for itself
	read(1, 30<<20, 10<<20)
	read(0, 0, int64(len(data)))
}

// If the disk fails in the middle of a pull, the pieces on it stay readable and are served to
// peers. The other pieces are streamed, both to readers that had begun before and to later ones.
func TestDiskFailsDuringPull(t *testing.T) {
	data, d := content(40<<20, 14)
	o := newOrigin(data)
	o.gate, o.before = make(chan struct{}), 6<<20
	full := startNode(t, nodeConfig{zone: "a", origin: o, seed: true, edit: shortLinger})
	b := startNode(t, nodeConfig{zone: "a", origin: o})
	mesh(t, full, b)
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
	defer cancel()
	h, err := full.Open(ctx, want(d, int64(len(data))))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	r, err := h.Reader(0, -1)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	got := make([]byte, 5<<20)
	if _, err := io.ReadFull(struct{ io.Reader }{r}, got); err != nil {
		t.Fatal(err)
	}
	p := full.pulls.get(nameOf(d))
	broken := errors.New("write piece: input/output error")
	if !full.storage.diskFailed(p, int64(len(data)), 1, broken) {
		t.Fatal("the blob is not streamed")
	}
	onDisk := p.state.currentPieceStore().(*window).streamOnly().Have.Count()
	if onDisk < 10 {
		t.Fatalf("%d pieces on disk", onDisk)
	}
	close(o.gate)
	rest, err := io.ReadAll(struct{ io.Reader }{r})
	if err != nil || !bytes.Equal(append(got, rest...), data) {
		t.Fatalf("%d bytes, %v", len(got)+len(rest), err)
	}
	full.mustPull(want(d, int64(len(data))), data) // with half of it on disk
	if err := full.Fetch(ctx, want(d, int64(len(data))), nil); !errors.Is(err, broken) {
		t.Errorf("Fetch: %v", err)
	}
	b.mustPull(want(d, int64(len(data))), data)
	if full.Status().BytesOut.Zone == 0 {
		t.Error("the pieces on disk were not served to the peer")
	}
	_ = r.Close()
	_ = h.Close()
	testkit.Eventually(t, "the pull to end", func() bool { return full.pulls.get(nameOf(d)) == nil })
	if info, err := full.st.Stat(nameOf(d)); err != nil || info.Complete || info.Have < int64(onDisk)*(512<<10) {
		t.Errorf("there were %d pieces on disk, now the store has %+v, %v", onDisk, info, err)
	}
	full.mustPull(want(d, int64(len(data))), data) // the disk works again
	testkit.Eventually(t, "the stored blob", func() bool { info, err := full.st.Stat(nameOf(d)); return err == nil && info.Complete })
	testkit.Eventually(t, "the end of the shortage in the status", func() bool { return full.Status().NotKept == nil })
}

// If a streamed blob does not match its digest, a reader that was given some of it gets an error.
// One that was given none of it gets the right bytes in the end.
func TestNoRoomDetectsWrongBytes(t *testing.T) {
	for _, size := range []int{900_000, 10 << 20} {
		data, d := content(size, 15)
		bad := bytes.Clone(data)
		bad[size/2]++
		liar := startNode(t, nodeConfig{zone: "a", origin: newOrigin()})
		full := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data), capacity: 512 << 10, edit: shortLinger})
		mesh(t, liar, full)
		serveAs(t, liar, d, bad, func(b []byte) swarm.Hash { return sha256.Sum256(b) })
		h, err := full.Open(t.Context(), want(d, int64(size)))
		if err != nil {
			t.Fatal(err)
		}
		r, err := h.Reader(0, -1) // stays open: the node remembers the liar as long as the pull lasts
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(struct{ io.Reader }{r})
		switch {
		case size < 1<<20:
			if err != nil || !bytes.Equal(got, data) {
				t.Errorf("one piece: %d bytes, %v", len(got), err)
			}
		case err == nil:
			t.Errorf("%d bytes (right: %v) end cleanly", len(got), bytes.Equal(got, data))
		case !errors.Is(err, ErrRestarted):
			t.Error(err)
		}
		full.mustPull(want(d, int64(size)), data)
		_ = r.Close()
		_ = h.Close()
		if in := full.Status().BytesIn; in.Zone < int64(size) {
			t.Errorf("the liar was not asked: %+v", in)
		}
	}
}

// A piece can leave the window while a client reads it. If it comes back with other bytes, the
// client does not get a clean end, although the digest of the first bytes would match.
func TestNoRoomDetectsPieceThatChanges(t *testing.T) {
	data, d := content(3<<20, 17)
	n := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data), capacity: 1 << 20, edit: shortLinger})
	h, err := n.Open(t.Context(), want(d, int64(len(data))))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	r, err := h.Reader(0, -1)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := io.ReadFull(r, make([]byte, 1000)); err != nil {
		t.Fatal(err)
	}
	w := h.pull.state.currentPieceStore().(*window)
	w.blob.mu.Lock()
	piece := w.pieces[0]
	piece.data = make([]byte, len(piece.data))
	piece.att.Hash = sha256.Sum256(piece.data)
	w.pieces[0] = piece
	w.blob.mu.Unlock()
	if got, err := io.Copy(io.Discard, r); got > 0 || err == nil {
		t.Errorf("%d more bytes, %v", got, err)
	}
}

// Fetch fails without room on disk, while a client that reads the same blob gets it.
func TestFetchFailsWithoutRoom(t *testing.T) {
	data, d := content(6<<20, 16)
	o := newOrigin(data)
	n := startNode(t, nodeConfig{zone: "a", origin: o, capacity: 1 << 20, edit: shortLinger})
	if err := n.Fetch(t.Context(), want(d, int64(len(data))), nil); !errors.Is(err, store.ErrNoSpace) {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { n.mustPull(want(d, int64(len(data))), data) })
	wg.Go(func() {
		if err := n.Fetch(t.Context(), want(d, int64(len(data))), nil); !errors.Is(err, store.ErrNoSpace) {
			t.Errorf("fetch: %v", err)
		}
	})
	wg.Wait()
	if info, err := n.st.Stat(nameOf(d)); err == nil {
		t.Errorf("left on disk: %+v", info)
	}
}

// If the disk fills up in the middle of a piece that the origin is sending, the piece is neither lost
// nor read twice.
func TestDiskFailsInTheMiddleOfPiece(t *testing.T) {
	data, d := content(4<<20, 22)
	size := int64(len(data))
	o := newOrigin(data)
	o.gate, o.before = make(chan struct{}), 3*testBlock
	n := startNode(t, nodeConfig{zone: "a", origin: o})
	h, err := n.Open(t.Context(), want(d, size))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	c, ended := writeRange(t.Context(), h, 0, -1)
	testkit.Eventually(t, "three blocks", func() bool { return c.got.Load() == o.before })
	if !n.storage.diskFailed(h.pull, size, size, store.ErrNoSpace) {
		t.Fatal("the pull has ended")
	}
	close(o.gate)
	if err := <-ended; err != nil || !bytes.Equal(c.data.Bytes(), data) || o.sent.Load() != size {
		t.Errorf("%d bytes, %v; the origin sent %s copies", c.data.Len(), err, copies(o, data))
	}
}
