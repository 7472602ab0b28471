package exchange

import (
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// leavePartial puts the first n pieces of a blob on a node's disk, as an earlier run would have.
func leavePartial(t *testing.T, a *node, d digest.Digest, data []byte, n int) {
	t.Helper()
	size := int64(len(data))
	l := swarm.LayoutOf(size)
	partial, err := a.st.Begin(nameOf(d), size, l.PieceSize)
	if err != nil {
		t.Fatal(err)
	}
	a.st.MarkPublic(nameOf(d))
	for i := range n {
		off, k := l.Span(swarm.PieceIndex(i))
		sum := sha256.Sum256(data[off : off+k])
		att, err := a.uploads.notary.attest(nameOf(d), size, swarm.PieceIndex(i), sum)
		if err != nil {
			t.Fatal(err)
		}
		if err := partial.FinishPiece(i, 0, data[off:off+k], sum, store.Step{}, att.Proof()); err != nil {
			t.Fatal(err)
		}
	}
	if err := partial.Close(); err != nil {
		t.Fatal(err)
	}
}

// If a restarted node has a part of a blob on disk, peers find that part and read ranges from it. The
// node's own next pull resumes with it.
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
	if got := <-pa.parts; got != nameOf(d) {
		t.Errorf("announced a part of %s", got)
	}
	if st := a.Status(); len(st.Pulls) != 0 {
		t.Errorf("a shared partial blob is shown as a pull: %+v", st.Pulls)
	}
	const had = 10 * 512 << 10
	b.pullPart(t, data, d, 0, had, true)
	if in := b.Status().BytesIn; in.Zone != had || in.Origin != 0 {
		t.Errorf("in %+v, want %d from the partial holder", in, had)
	}
	a.mustPull(want(d, -1), data)
	if in := a.Status().BytesIn; in.Zone != 0 || in.Origin != int64(len(data))-had {
		t.Errorf("the partial holder: in %+v", in)
	}
}

func (n *node) awaitIdle(t *testing.T, d digest.Digest) {
	t.Helper()
	testkit.Eventually(t, "the end of the pull", func() bool { info, _ := n.st.Stat(nameOf(d)); return n.pulls.get(nameOf(d)) == nil && !info.InUse })
}

// awaitSent waits until the origin has sent n bytes. A client gets a part of a piece before the rest
// of the piece has come.
func (o *fakeOrigin) awaitSent(t *testing.T, n int64) {
	t.Helper()
	testkit.Eventually(t, "the rest of the pieces", func() bool { return o.sent.Load() >= n })
}

// A node has read two parts, and its pull has ended. Another node gets both from there, whether it
// begins later or has been reading all the time. The first node needs no pull for that.
func TestPartsAreSharedAfterTheirPull(t *testing.T) {
	data, d := content(8<<20, 41)
	for name, early := range map[string]bool{"the second comes later": false, "the second was there before": true} {
		t.Run(name, func(t *testing.T) {
			o := newOrigin(data)
			first := startNode(t, nodeConfig{zone: "a", origin: o, edit: shortLinger})
			second := startNode(t, nodeConfig{zone: "a", origin: o, edit: func(c *Config) { c.Swarm.Discover = time.Minute }})
			mesh(t, first, second)
			first.pullPart(t, data, d, 0, 10, true)
			if early {
				h, err := second.Open(t.Context(), wantPart(d, len(data), 0, 10))
				if err != nil {
					t.Fatal(err)
				}
				defer h.Close()
			}
			first.pullPart(t, data, d, 5<<20, 10, true)
			first.awaitIdle(t, d)
			second.pullPart(t, data, d, 5<<20, 10, true)
			second.pullPart(t, data, d, 0, 10, true)
			if sent := o.sent.Load(); sent != 2*swarm.MinPieceSize || len(first.pulls.list()) > 0 {
				t.Errorf("the origin sent %d bytes; the first node has %d pulls", sent, len(first.pulls.list()))
			}
		})
	}
}

// However many partial blobs a node has, peers get all of them, and the DHT hears of all.
func TestAllPartialsAreShared(t *testing.T) {
	const blobs = 40
	find := &fakeProviders{table: newTable(), parts: make(chan digest.Digest, blobs)}
	a, b := startNode(t, nodeConfig{zone: "a", find: find}), startNode(t, nodeConfig{zone: "a"})
	mesh(t, a, b)
	for i := range blobs {
		data, d := content(1<<20+1, byte(i))
		leavePartial(t, a, d, data, 1)
		b.pullPart(t, data, d, 100, 10, true)
	}
	if a.announceStored(); len(find.parts) != blobs || len(a.pulls.list()) > 0 {
		t.Errorf("%d blobs are announced, with %d pulls", len(find.parts), len(a.pulls.list()))
	}
}

// The parts of a private blob keep its private name.
func TestPrivatePartsAreNotPublic(t *testing.T) {
	data, d := content(4<<20, 42)
	o := newOrigin(data)
	o.auth = "Bearer secret"
	a, b := startNode(t, nodeConfig{zone: "a", origin: o, edit: shortLinger}), startNode(t, nodeConfig{zone: "a", origin: o})
	mesh(t, a, b)
	public := wantPart(d, len(data), 1<<20, 10)
	private := public
	private.Authorization = o.auth
	read := func(n *node, w fetch.Request) error {
		h, err := n.Open(t.Context(), w)
		if err != nil {
			return err
		}
		defer h.Close()
		return h.WriteRange(t.Context(), io.Discard, w.First().Off, 10)
	}
	if err := read(a, private); err != nil {
		t.Fatal(err)
	}
	a.awaitIdle(t, storeName(private))
	for _, n := range []*node{a, b} {
		if err := read(n, public); !errors.Is(err, ErrNotPublic) {
			t.Errorf("without credentials: %v", err)
		}
	}
	if err := read(b, private); err != nil || b.Status().BytesIn.Zone != swarm.MinPieceSize {
		t.Errorf("with credentials: %v, in %+v", err, b.Status().BytesIn)
	}
}

// The disk damages one piece of a partial blob. Readers here and elsewhere get the right bytes, the other
// piece is still shared, and the node is not blamed.
func TestDamagedPartialIsNotServed(t *testing.T) {
	data, d := content(4<<20, 43)
	for name, local := range map[string]bool{"a client finds it": true, "a peer finds it": false} {
		t.Run(name, func(t *testing.T) {
			o, dir := newOrigin(data), t.TempDir()
			a, b := startNode(t, nodeConfig{zone: "a", origin: o, dir: dir}), startNode(t, nodeConfig{zone: "a", origin: o})
			mesh(t, a, b)
			leavePartial(t, a, d, data, 2)
			f, err := os.OpenFile(filepath.Join(dir, "partial", "sha512", nameOf(d).Encoded()), os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.WriteAt([]byte{^data[5]}, 5)
			if err = errors.Join(err, f.Close()); err != nil {
				t.Fatal(err)
			}
			if local {
				a.pullPart(t, data, d, 0, 10, true)
			}
			b.pullPart(t, data, d, 0, 10, true)
			b.pullPart(t, data, d, swarm.MinPieceSize, 10, true)
			o.awaitSent(t, swarm.MinPieceSize)
			if sent := o.sent.Load(); sent != swarm.MinPieceSize || len(b.Status().Quarantined) > 0 {
				t.Errorf("the origin sent %d bytes; quarantined: %v", sent, b.Status().Quarantined)
			}
		})
	}
}

// A part of a blob takes the room of its pieces. If then the whole is wanted and cannot fit, the client
// gets it through memory, and other blobs stay.
func TestPartsDoNotPushOutTheCache(t *testing.T) {
	old, od := content(2<<20, 44)
	data, d := content(8<<20, 45)
	a := startNode(t, nodeConfig{zone: "a", origin: newOrigin(old, data), capacity: 4 << 20})
	if err := a.Fetch(t.Context(), want(od, -1), nil); err != nil {
		t.Fatal(err)
	}
	h, err := a.Open(t.Context(), wantPart(d, len(data), 7<<20, 10))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	a.pullPart(t, data, d, 7<<20, 10, true)
	testkit.Eventually(t, "the piece on disk", func() bool { info, _ := a.st.Stat(nameOf(d)); return info.Have == swarm.MinPieceSize })
	if u := a.st.Usage(); u.Bytes != 2<<20+swarm.MinPieceSize || a.Status().NotKept != nil {
		t.Errorf("usage %+v, not kept: %+v", u, a.Status().NotKept)
	}
	a.mustPull(want(d, int64(len(data))), data)
	if _, ok := a.Stat(testRepository, od); !ok || a.Status().StreamedBytes == 0 {
		t.Errorf("the other blob is here: %t; %d bytes were streamed", ok, a.Status().StreamedBytes)
	}
}
