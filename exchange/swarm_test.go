package exchange

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// A node gets a blob from a peer that has it, without a byte from the origin.
func TestPullFromPeer(t *testing.T) {
	for _, size := range []int{300, 1 << 20, 12<<20 + 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			data, d := content(size, 20)
			o := newOrigin(data)
			a := startNode(t, nodeConfig{zone: "a", origin: o})
			b := startNode(t, nodeConfig{zone: "a", origin: o})
			mesh(t, a, b)
			a.mustPull(want(d, -1), data)
			testkit.Eventually(t, "the complete blob on disk", func() bool { _, ok := a.Stat(testRepository, d); return ok })
			began := time.Now()
			b.mustPull(want(d, int64(size)), data)
			t.Logf("%v", time.Since(began))
			if o.sent.Load() != int64(size) {
				t.Errorf("origin sent %s copies", copies(o, data))
			}
			checkSent(t, a, b, size)
		})
	}
}

// checkSent checks that both nodes have counted n bytes from one to the other. The sender counts
// them a little later.
func checkSent(t *testing.T, from, to *node, n int) {
	t.Helper()
	if in := to.Status().BytesIn; in.Zone != int64(n) {
		t.Errorf("in %+v, want %d", in, n)
	}
	testkit.Eventually(t, "the sender to count the bytes", func() bool { return from.Status().BytesOut.Zone >= int64(n) })
	if out := from.Status().BytesOut; out.Zone != int64(n) {
		t.Errorf("out %+v, want %d", out, n)
	}
}

// A restarted node serves the blobs that it has on disk.
func TestRestartedPeerServes(t *testing.T) {
	data, d := content(5<<20, 21)
	o := newOrigin(data)
	dir := t.TempDir()
	a := startNode(t, nodeConfig{zone: "a", origin: o, dir: dir})
	a.mustPull(want(d, -1), data)
	a.stop()
	a = startNode(t, nodeConfig{zone: "a", origin: o, dir: dir})
	b := startNode(t, nodeConfig{zone: "a", origin: o})
	mesh(t, a, b)
	b.mustPull(want(d, -1), data)
	if o.sent.Load() != int64(len(data)) {
		t.Errorf("origin sent %s copies", copies(o, data))
	}
}

// If many nodes ask for a blob that no node has, the origin sends it once, and every other zone
// imports it once.
func TestColdPullByManyNodes(t *testing.T) {
	for name, row := range map[string]struct {
		nodes, seeds, zones, size int
		known                     bool
	}{
		"2 nodes":                      {nodes: 2, zones: 1, size: 16 << 20},
		"8 nodes, no seed":             {nodes: 8, zones: 1, size: 32 << 20},
		"8 nodes, no seed, size known": {nodes: 8, zones: 1, size: 32 << 20, known: true},
		"8 nodes, 1 seed":              {nodes: 8, seeds: 1, zones: 1, size: 32 << 20, known: true},
		"8 nodes, 2 seeds, 2 zones":    {nodes: 8, seeds: 2, zones: 2, size: 32 << 20, known: true},
		"8 nodes, one piece":           {nodes: 8, zones: 1, size: 700 << 10, known: true},
		"8 nodes, one piece, 1 seed":   {nodes: 8, seeds: 1, zones: 1, size: 700 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			if underRace {
				row.size = min(row.size, 8<<20)
			}
			data, d := content(row.size, 22)
			o := newOrigin(data)
			var nodes []*node
			for i := range row.nodes {
				nodes = append(nodes, startNode(t, nodeConfig{
					zone: fmt.Sprintf("z%d", i%row.zones), seed: i < row.seeds, origin: o,
				}))
			}
			mesh(t, nodes...)
			w := want(d, -1)
			if row.known {
				w.Size = int64(row.size)
			}
			began := time.Now()
			pullAll(nodes, w, data)
			t.Logf("%v, %d requests, origin copies %s", time.Since(began), o.requests.Load(), copies(o, data))
			if !underRace && o.sentWithoutRaces(t, row.size, began, nodes...) != row.size {
				t.Errorf("origin sent %s copies in %d requests", copies(o, data), o.requests.Load())
			}
			var sum Status
			imports := map[string]int64{}
			for _, n := range nodes {
				st := n.Status()
				sum.BytesIn.Zone += st.BytesIn.Zone
				sum.BytesOut.Zone += st.BytesOut.Zone
				sum.BytesIn.OtherZone += st.BytesIn.OtherZone
				sum.BytesOut.OtherZone += st.BytesOut.OtherZone
				sum.BytesIn.Origin += st.BytesIn.Origin
				sum.DuplicateBytes += st.DuplicateBytes
				imports[n.cfg.Zone] += st.BytesIn.OtherZone + st.BytesIn.Origin
			}
			t.Logf("in %+v, out %+v, duplicate %d, into zones %v", sum.BytesIn, sum.BytesOut, sum.DuplicateBytes, imports)
			if sum.BytesIn.Origin != o.sent.Load() {
				t.Errorf("accounts say %d bytes from the origin, it sent %d", sum.BytesIn.Origin, o.sent.Load())
			}
			for zone, n := range imports {
				// On a busy machine a zone imports pieces again that a silent node keeps.
				if float64(n) > 1.25*float64(row.size) && !underRace {
					t.Errorf("%s imported %.3f copies", zone, float64(n)/float64(row.size))
				}
			}
		})
	}
}

// Nodes get a blob through the seed of another zone if only that seed can reach the origin.
func TestSeedOfOtherZone(t *testing.T) {
	data, d := content(8<<20, 23)
	o := newOrigin(data)
	seed := startNode(t, nodeConfig{zone: "a", seed: true, origin: o})
	down := newOrigin()
	down.fail = errors.New("no route to origin")
	b := startNode(t, nodeConfig{zone: "b", origin: down})
	c := startNode(t, nodeConfig{zone: "b", origin: down})
	mesh(t, seed, b, c)
	pullAll([]*node{b, c}, want(d, int64(len(data))), data)
	if o.sent.Load() != int64(len(data)) {
		t.Errorf("origin sent %s copies", copies(o, data))
	}
	if in := b.Status().BytesIn.OtherZone + c.Status().BytesIn.OtherZone; in != int64(len(data)) {
		t.Errorf("zone b imported %d of %d bytes", in, len(data))
	}
}

// A seed does not read unlisted registries for peers.
func TestSeedRefusesUnlistedRegistry(t *testing.T) {
	data, d := content(1<<20, 24)
	o := newOrigin(data)
	seed := startNode(t, nodeConfig{zone: "a", seed: true, origin: o})
	none := newOrigin()
	n := startNode(t, nodeConfig{zone: "a", origin: none})
	mesh(t, seed, n)
	w := want(d, -1)
	w.Registry = "internal.example"
	if _, err := n.pull(w); !errors.Is(err, errNotFoundAtOrigin) {
		t.Errorf("got %v", err)
	}
	if o.requests.Load() != 0 {
		t.Error("the seed asked an unlisted registry")
	}
}

// Nodes that ask for a blob that does not exist get an error that says so.
func TestBlobDoesNotExist(t *testing.T) {
	o := newOrigin()
	var nodes []*node
	for i := range 4 {
		nodes = append(nodes, startNode(t, nodeConfig{zone: "a", seed: i == 0, origin: o}))
	}
	mesh(t, nodes...)
	began := time.Now()
	for _, n := range nodes {
		_, err := n.pull(want(digest.FromString("nothing"), -1))
		var refused *RefusedError
		if !errors.Is(err, errNotFoundAtOrigin) && !errors.As(err, &refused) {
			t.Errorf("got %v", err)
		}
	}
	t.Logf("%v, %d requests", time.Since(began), o.requests.Load())
}

// wrappingListener accepts connections and returns each wrapped by a function of the test.
type wrappingListener struct {
	net.Listener
	wrap func(net.Conn) net.Conn
}

func (l *wrappingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.wrap(c), nil
}

// hangUp is a connection that breaks. left is how many bytes it and all others with the same
// counter may still send together. After that, each of them closes at its next write.
type hangUp struct {
	net.Conn
	left *atomic.Int64
}

func (c hangUp) Write(p []byte) (int, error) {
	if c.left.Add(-int64(len(p))) < 0 {
		_ = c.Close()
		return 0, io.ErrClosedPipe
	}
	return c.Conn.Write(p)
}

// If the only provider hangs up in the middle of a piece, the rest comes from the origin.
func TestProviderHangsUp(t *testing.T) {
	data, d := content(16<<20, 25)
	o := newOrigin(data)
	var left atomic.Int64
	left.Store(3<<20 + 1000)
	a := startNode(t, nodeConfig{zone: "a", origin: o, listen: func(l net.Listener) net.Listener {
		return &wrappingListener{l, func(c net.Conn) net.Conn { return hangUp{c, &left} }}
	}})
	b := startNode(t, nodeConfig{zone: "a", origin: o})
	mesh(t, a, b)
	a.mustPull(want(d, -1), data)
	testkit.Eventually(t, "the complete blob on disk", func() bool { _, ok := a.Stat(testRepository, d); return ok })
	began := time.Now()
	b.mustPull(want(d, int64(len(data))), data)
	st := b.Status()
	t.Logf("%v: in %+v, duplicate %d", time.Since(began), st.BytesIn, st.DuplicateBytes)
	if st.BytesIn.Zone < 2<<20 {
		t.Error("nothing came from the peer")
	}
}

// If a seed stops while other nodes pull a blob from it, they still get the whole blob, and fetch
// only few bytes twice.
func TestSeedStopsDuringPull(t *testing.T) {
	data, d := content(24<<20, 26)
	o := newOrigin(data)
	o.gate, o.before = make(chan struct{}), 7<<20 // at most this much is lost with the seed
	var nodes []*node
	for i := range 4 {
		nodes = append(nodes, startNode(t, nodeConfig{zone: "a", seed: i == 0, origin: o}))
	}
	mesh(t, nodes...)
	done := make(chan struct{})
	go func() { defer close(done); pullAll(nodes[1:], want(d, int64(len(data))), data) }()
	testkit.Eventually(t, "half of the blob", func() bool { return nodes[1].Status().ClientBytes > 6<<20 })
	began := time.Now()
	nodes[0].stop()
	close(o.gate)
	<-done
	t.Logf("%v after the seed died: origin copies %s", time.Since(began), copies(o, data))
	if c := float64(o.sent.Load()) / float64(len(data)); c > 1.3 {
		t.Errorf("origin sent %.3f copies", c)
	}
}

// serveAs makes a node serve data as blob d, and attest hash(piece) for each piece.
func serveAs(t *testing.T, n *node, d digest.Digest, data []byte, hash func([]byte) swarm.Hash) {
	t.Helper()
	serveSignedBy(t, n, func() notary { return n.uploads.notary }, d, data, hash)
}

// serveSignedBy does what serveAs does, but calls who for each piece, and signs the piece with the
// notary that who returns.
func serveSignedBy(t *testing.T, n *node, who func() notary, d digest.Digest, data []byte, hash func([]byte) swarm.Hash) {
	t.Helper()
	size := int64(len(data))
	l := swarm.LayoutOf(size)
	partial, err := n.st.Begin(nameOf(d), size, l.PieceSize)
	if err != nil {
		t.Fatal(err)
	}
	p := n.pulls.getOrStart(nameOf(d))
	n.visibility.markPublic(nameOf(d))
	f, err := partial.NewReader()
	if err != nil {
		t.Fatal(err)
	}
	for i := range l.Pieces() {
		off, k := l.Span(swarm.PieceIndex(i))
		sum := hash(data[off : off+k])
		att, err := who().attest(nameOf(d), size, swarm.PieceIndex(i), sum)
		if err != nil {
			t.Fatal(err)
		}
		if err := partial.FinishPiece(i, 0, data[off:off+k], sum, store.Step{}, att.Proof()); err != nil {
			t.Fatal(err)
		}
	}
	p.state.open(partial, f, newPieces(size, swarm.FullBitmap(l.Pieces())))
	n.post(swarm.Held{Digest: nameOf(d), Size: size, Have: swarm.FullBitmap(l.Pieces())})
}

// A peer that sends other bytes than it attests is quarantined. Its bytes are dropped, and the
// blob comes from the origin.
func TestPeerSendsWrongBytes(t *testing.T) {
	data, d := content(8<<20, 27)
	o := newOrigin(data)
	a := startNode(t, nodeConfig{zone: "a", origin: o})
	b := startNode(t, nodeConfig{zone: "a", origin: o})
	wrong := swarm.Hash{1, 2, 3}
	serveAs(t, a, d, data, func(b []byte) swarm.Hash { return wrong })
	mesh(t, a, b)
	began := time.Now()
	b.mustPull(want(d, int64(len(data))), data)
	st := b.Status()
	t.Logf("%v: in %+v, wasted %d", time.Since(began), st.BytesIn, st.DuplicateBytes)
	if len(st.Quarantined) != 1 || st.Quarantined[0].Peer != a.host.ID() {
		t.Errorf("quarantined: %+v", st.Quarantined)
	}
	if st.BytesIn.Origin != int64(len(data)) || st.DuplicateBytes == 0 {
		t.Errorf("in %+v, wasted %d", st.BytesIn, st.DuplicateBytes)
	}
	if resp, err := get(a, b, d, 0); err != nil || resp != 200 {
		t.Errorf("a quarantined peer gets %d, %v", resp, err)
	}
}

// get requests a piece from node b in the name of node a, without asking a's core. It returns the
// HTTP status of the answer.
func get(a, b *node, d digest.Digest, i swarm.PieceIndex) (int, error) {
	resp, err := a.getPiece(context.Background(), b.host.ID(), d, i, nil)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, err
}

// A peer attests wrong bytes with their right hashes, so that only the digest of the whole blob
// shows it. The blob comes from the origin then. The peer is not blamed for one such blob. After a
// second one it is quarantined, and there is evidence of both.
func TestPeerAttestsWrongBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var right, wrong [2][]byte
		for i := range right {
			right[i], _ = content(4<<20, byte(28+i))
			wrong[i] = bytes.Clone(right[i])
			wrong[i][3<<20] ^= 1
		}
		evidence := make(chan Evidence, 16)
		nodes := simulatedMesh(t, nodeConfig{origin: newOrigin()},
			nodeConfig{origin: newOrigin(right[:]...), edit: func(c *Config) { c.Evidence = func(e Evidence) { evidence <- e } }})
		a, b := nodes[0], nodes[1]
		for i, data := range right {
			d, size := digest.FromBytes(data), int64(len(data))
			serveAs(t, a, d, wrong[i], func(b []byte) swarm.Hash { return sha256.Sum256(b) })
			if got, err := b.pull(want(d, size)); err == nil && !bytes.Equal(got, data) {
				t.Fatal("a wrong blob ended cleanly")
			} else if err != nil && !errors.Is(err, ErrRestarted) {
				t.Errorf("got %v", err)
			}
			b.mustPull(want(d, size), data)
			time.Sleep(2 * time.Second)
			st := b.Status()
			if total := int64(i+1) * size; st.BytesIn.Origin != total || st.BytesIn.Zone != total {
				t.Errorf("in %+v", st.BytesIn)
			}
			if len(st.Quarantined) != i || len(evidence) != 2*i {
				t.Fatalf("after %d wrong blobs: %d proofs, quarantined: %v", i+1, len(evidence), st.Quarantined)
			}
		}
		for i := range right {
			checkEvidence(t, <-evidence, a.host.ID(), right[i], wrong[i])
		}
	})
}

// mute is a connection whose writes wait until speak is closed.
type mute struct {
	net.Conn
	speak <-chan struct{}
}

func (c mute) Write(p []byte) (int, error) {
	<-c.speak
	return c.Conn.Write(p)
}

// openUnchecked opens a blob of which no peer sends anything until speak is closed. It closes speak,
// and keeps the node from checking the digest until the caller calls check.
func (n *node) openUnchecked(w fetch.Request, speak chan<- struct{}) (h *Handle, check func()) {
	n.t.Helper()
	h, err := n.open(demand{Request: w})
	if err != nil {
		n.t.Fatal(err)
	}
	testkit.Eventually(n.t, "room for the blob", func() bool { return h.pull.state.partial() != nil })
	held, check := context.WithCancel(n.t.Context())
	n.storage.storeTask(h.pull, func() { <-held.Done() }) // the check waits behind this task
	close(speak)
	if err := h.await(held, time.Now()); err != nil {
		n.t.Fatal(err)
	}
	return h, check
}

// If two peers attest wrong bytes of a blob, one after the other, only the client that was given
// bytes of the first peer has to try again, and only once: after the first failure, no client gets
// any bytes before the whole blob is proven.
func TestTwoPeersAttestWrongBytes(t *testing.T) {
	data, d := content(8<<20, 29)
	o := newOrigin(data)
	o.fail = errors.New("out of reach")
	b := startNode(t, nodeConfig{zone: "a", origin: o})
	join := func(at int, listen func(net.Listener) net.Listener) *node {
		wrong := bytes.Clone(data)
		wrong[at] ^= 1
		liar := startNode(t, nodeConfig{zone: "a", origin: newOrigin(), listen: listen})
		serveAs(t, liar, d, wrong, func(b []byte) swarm.Hash { return sha256.Sum256(b) })
		mesh(t, liar, b)
		return liar
	}
	speak := make(chan struct{})
	join(7<<20, func(l net.Listener) net.Listener {
		return &wrappingListener{l, func(c net.Conn) net.Conn { return mute{c, speak} }}
	})
	h, check := b.openUnchecked(want(d, int64(len(data))), speak)
	defer h.Close()
	r, err := h.Reader(0, -1)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := io.ReadFull(r, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	check()
	if _, err := io.Copy(io.Discard, r); !errors.Is(err, ErrRestarted) {
		t.Fatalf("got %v", err)
	}
	pulled := make(chan struct{})
	go func() {
		defer close(pulled)
		b.mustPull(want(d, int64(len(data))), data)
	}()
	second := join(6<<20, nil)
	testkit.Eventually(t, "distrust of the second liar", func() bool {
		p := b.pulls.get(nameOf(d))
		_, isMember := b.peers.Lookup(second.self)
		return p != nil && !p.attesters.accepts(swarm.PeerID(second.self), isMember)
	})
	o.mu.Lock()
	o.fail = nil
	o.mu.Unlock()
	<-pulled
}

// checkEvidence checks that a proof says that the liar signed the hash
// of the wrong piece, and that Evidence.Check rejects forged versions of the proof.
func checkEvidence(t *testing.T, e Evidence, liar peer.ID, data, wrong []byte) {
	t.Helper()
	lo := int64(e.Piece) * e.PieceSize
	hi := min(lo+e.PieceSize, int64(len(data)))
	if e.Peer != liar || e.Signed != fmt.Sprintf("%x", sha256.Sum256(wrong[lo:hi])) || e.Proven != fmt.Sprintf("%x", sha256.Sum256(data[lo:hi])) {
		t.Errorf("%+v", e)
	}
	if err := e.Check(); err != nil {
		t.Error(err)
	}
	for name, forge := range map[string]func(e *Evidence){
		"another hash":     func(e *Evidence) { e.Signed = strings.Repeat("ab", 32) },
		"the right hash":   func(e *Evidence) { e.Signed = e.Proven },
		"another piece":    func(e *Evidence) { e.Piece++ },
		"another size":     func(e *Evidence) { e.Size++ },
		"another blob":     func(e *Evidence) { e.Digest = digest.FromString("x") },
		"no signature":     func(e *Evidence) { e.Signature = nil },
		"no hash":          func(e *Evidence) { e.Proven = "" },
		"no digest":        func(e *Evidence) { e.Digest = "sha256:x" },
		"a negative piece": func(e *Evidence) { e.Piece = -1 },
	} {
		forged := e
		if forge(&forged); forged.Check() == nil {
			t.Errorf("%s: Check accepts it", name)
		}
	}
}

// Four members pass on wrong pieces, each signed with a new key, so that no attester is met twice
// and the members themselves have signed nothing. They can waste one transfer of the blob. After
// that the node accepts only members as attesters and reads the registry, once. The evidence names
// the new keys, and a member that did nothing wrong is not quarantined.
func TestWrongPiecesSignedWithNewKeys(t *testing.T) {
	const lies = 4
	data, d := content(4<<20, 31)
	evidence := make(chan Evidence, 256)
	b := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data), edit: func(c *Config) {
		c.Evidence = func(e Evidence) { evidence <- e }
		c.Swarm.Discover = swarm.DefaultConfig().Discover // do not wait long for the liars, who do not answer again
	}})
	honest := startNode(t, nodeConfig{zone: "a", origin: newOrigin()})
	nodes, made := []*node{b, honest}, map[peer.ID]bool{}
	for i := range lies {
		wrong := bytes.Clone(data)
		wrong[i<<20] ^= 1
		liar := startNode(t, nodeConfig{zone: "a", origin: newOrigin()})
		serveSignedBy(t, liar, func() notary {
			key, _, err := crypto.GenerateEd25519Key(rand.Reader)
			if err != nil {
				t.Fatal(err)
			}
			id, err := peer.IDFromPrivateKey(key)
			if err != nil {
				t.Fatal(err)
			}
			made[id] = true
			return notary{key, swarm.PeerID(id)}
		}, d, wrong, func(b []byte) swarm.Hash { return sha256.Sum256(b) })
		nodes = append(nodes, liar)
	}
	mesh(t, nodes...)
	var err error
	for range lies + 1 {
		var got []byte
		if got, err = b.pull(want(d, int64(len(data)))); err == nil {
			if !bytes.Equal(got, data) {
				t.Fatal("a wrong blob ended cleanly")
			}
			break
		}
		if !errors.Is(err, ErrRestarted) {
			t.Fatal(err)
		}
	}
	if err != nil {
		t.Fatalf("the pull keeps failing: %v", err)
	}
	st := b.Status()
	t.Logf("in %+v, wasted %d of a blob of %d, %d pieces of evidence", st.BytesIn, st.DuplicateBytes, len(data), len(evidence))
	if st.BytesIn.Zone > int64(len(data)) || st.BytesIn.Origin > int64(len(data)) {
		t.Errorf("in %+v of a blob of %d", st.BytesIn, len(data))
	}
	for _, q := range st.Quarantined {
		if q.Peer == honest.host.ID() {
			t.Errorf("a member that did nothing is quarantined: %+v", q)
		}
	}
	for range len(evidence) {
		if e := <-evidence; !made[e.Peer] || e.Check() != nil {
			t.Errorf("evidence against %s, which signed nothing wrong: %v", e.Peer, e.Check())
		}
	}
}

// The data port serves only connected members that are not banned.
func TestStrangersGetNothing(t *testing.T) {
	data, d := content(1<<20, 29)
	a := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data)})
	b := startNode(t, nodeConfig{zone: "a"})
	a.mustPull(want(d, -1), data)
	b.SetMember(a.member, a.dataAddr) // but no connection
	if code, err := get(b, a, d, 0); err == nil {
		t.Errorf("a stranger got status %d", code)
	}
	mesh(t, a, b)
	testkit.Eventually(t, "a member to be served", func() bool { code, err := get(b, a, d, 0); return err == nil && code == 200 })
	a.quarantine.set(swarm.Quarantine{Peer: swarm.PeerID(b.self), Refuse: true}, time.Hour)
	testkit.Eventually(t, "a new connection to be refused", func() bool {
		code, err := get(b, a, d, 0)
		if err == nil && code != 403 { // over an open connection, which ends with that
			t.Errorf("a banned peer got status %d", code)
		}
		return err != nil
	})
	// A node does not accept another identity at a peer's address.
	c := startNode(t, nodeConfig{})
	b.SetMember(swarm.Member{ID: c.member.ID}, a.dataAddr)
	if code, err := get(b, c, d, 0); err == nil {
		t.Errorf("an impostor was accepted: status %d", code)
	}
}

// fakeProviders is one node's view of a DHT that all nodes of a test share.
type fakeProviders struct {
	self  peer.AddrInfo
	table *providerTable
	parts chan digest.Digest // gets each blob of which a part is announced, while it has room
}

type providerTable struct {
	holders chan map[digest.Digest][]peer.AddrInfo // holds the map while nobody uses it
}

func newTable() *providerTable {
	t := &providerTable{holders: make(chan map[digest.Digest][]peer.AddrInfo, 1)}
	t.holders <- map[digest.Digest][]peer.AddrInfo{}
	return t
}

func (p *fakeProviders) Find(_ context.Context, d digest.Digest, found func([]peer.AddrInfo)) error {
	m := <-p.table.holders
	list := append([]peer.AddrInfo(nil), m[d]...)
	p.table.holders <- m
	found(list)
	return nil
}

func (p *fakeProviders) Provide(d digest.Digest) {
	m := <-p.table.holders
	m[d] = append(m[d], p.self)
	p.table.holders <- m
}

func (p *fakeProviders) ProvidePart(d digest.Digest) {
	p.Provide(d)
	select {
	case p.parts <- d:
	default:
	}
}

// A node gets a blob from a peer that it knows from the DHT alone: they exchange cards to learn
// each other's zones.
func TestPullFromPeerFoundInDHT(t *testing.T) {
	data, d := content(6<<20, 30)
	table := newTable()
	pa, pb := &fakeProviders{table: table}, &fakeProviders{table: table}
	o := newOrigin(data)
	a := startNode(t, nodeConfig{zone: "a", origin: o, find: pa})
	b := startNode(t, nodeConfig{zone: "a", find: pb})
	other := startNode(t, nodeConfig{zone: "a"})
	mesh(t, b, other) // b searches only if it knows a peer
	pa.self = peer.AddrInfo{ID: a.host.ID(), Addrs: a.host.Addrs()}
	pb.self = peer.AddrInfo{ID: b.host.ID(), Addrs: b.host.Addrs()}
	a.mustPull(want(d, -1), data)
	pa.Provide(nameOf(d))
	b.mustPull(want(d, -1), data)
	if in := b.Status().BytesIn; in.Zone != int64(len(data)) {
		t.Errorf("in %+v", in)
	}
}
