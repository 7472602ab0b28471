package exchange

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/blobid"
)

// sender is a member that has a blob and sends pieces of it as a test wants.
type sender struct {
	notary
	data  []byte
	d     digest.Digest
	asked chan int // the first block of each request; -1: the piece as a whole

	// edit changes what is sent. until is the offset in the piece up to which the sender has it, before
	// it waits for resume.
	edit   func(p *dataport.Piece)
	until  int64
	resume chan struct{}
}

// startSender makes a sender a member of a node's mesh.
func startSender(t *testing.T, to *node, data []byte, edit func(*sender)) *sender {
	t.Helper()
	h := hosttest.Loopback(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	key := h.Peerstore().PrivKey(h.ID())
	s := &sender{
		notary: notary{key, swarm.PeerID(h.ID())}, data: data, d: nameOf(digest.FromBytes(data)), asked: make(chan int, 64),
		until: int64(len(data)), resume: make(chan struct{}),
	}
	if edit != nil {
		edit(s)
	}
	port, err := dataport.New(dataport.Config{
		Host: h, Key: key, Transport: dataport.TCP{Listener: l}, MaxConns: 16, MaxUploads: 16, ProgressTimeout: time.Minute,
		Allowed: func(peer.ID) bool { return true }, Addr: func(peer.ID) (string, error) { return "", errors.New("not asked for") },
	}, s.serve)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- port.Serve() }()
	t.Cleanup(func() {
		_ = port.Close()
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
		_ = h.Close()
	})
	if err := h.Connect(t.Context(), peer.AddrInfo{ID: to.host.ID(), Addrs: to.host.Addrs()}); err != nil {
		t.Fatal(err)
	}
	to.SetMember(swarm.Member{ID: swarm.PeerID(h.ID()), Zone: to.cfg.Zone}, l.Addr().String())
	return s
}

func (s *sender) serve(r *dataport.Request) {
	if r.Digest != blobid.Of(s.d) { // from Port.Greet
		r.Refuse(0, 0)
		return
	}
	size := int64(len(s.data))
	off, n := swarm.LayoutOf(size).Span(r.Piece)
	hash := swarm.Hash(sha256.Sum256(s.data[off : off+n]))
	att, err := s.attest(s.d, size, r.Piece, hash)
	p := dataport.Piece{Off: off, Size: n, Source: bytes.NewReader(s.data), Attested: func() wire.Attestation { return att }}
	if err != nil {
		r.Abort()
	}
	first := -1
	if r.InBlocks {
		first = r.FirstBlock
		skip := int64(first) * wire.BlockSize(size)
		p.Off, p.Size = off+skip, n-skip
	} else {
		p.Attestation = att
	}
	s.asked <- first
	p.Arrived = func(ctx context.Context, at int64) (int64, error) {
		if at < off+s.until {
			return min(off+s.until, off+n), nil
		}
		select {
		case <-s.resume:
			return off + n, nil
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	if !r.InBlocks {
		p.Arrived = nil
	}
	if s.edit != nil {
		s.edit(&p)
	}
	if err := r.Send(p, new(atomic.Int64)); err != nil {
		r.Abort()
	}
}

// receiver is a node whose test decides what it fetches, instead of its core.
type receiver struct {
	*node
	pull *pull
	d    digest.Digest
	data []byte
	dir  string
}

func startReceiver(t *testing.T, data []byte) *receiver {
	t.Helper()
	dir := t.TempDir()
	n := startNode(t, nodeConfig{zone: "a", dir: dir})
	r := &receiver{node: n, d: nameOf(digest.FromBytes(data)), data: data, dir: dir}
	r.pull = n.pulls.getOrStart(r.d)
	if _, err := n.storage.openPartial(r.pull, swarm.OpenBlob{Size: int64(len(data))}); err != nil {
		t.Fatal(err)
	}
	return r
}

// fetch asks a member for piece 0 and returns why that failed, 0 if it did not.
func (r *receiver) fetch(ctx context.Context, from *sender) swarm.Failure {
	r.t.Helper()
	a := swarm.RequestPiece{To: from.id, Digest: r.d, Passable: true}
	d := r.downloads.newDownload(r.pull, a)
	d.timeout = newDeadline(0, nil)
	err := d.transfer(ctx)
	var failed *pieceError
	if err != nil && !errors.As(err, &failed) {
		r.t.Errorf("fetch: %v", err)
	}
	if err == nil {
		return 0
	}
	r.t.Log(err)
	return failed.why
}

// here returns how many bytes of piece 0 are here while it arrives.
func (r *receiver) here() int64 {
	r.pull.state.mu.Lock()
	defer r.pull.state.mu.Unlock()
	if a := r.pull.state.arrivals[0]; a != nil {
		return a.here
	}
	return 0
}

// reader returns a reader of the whole blob. It gets the blocks of piece 0 that are here, as if they had
// been on their way for proofWait.
func (r *receiver) reader() *Reader {
	r.t.Helper()
	r.pull.state.mu.Lock()
	r.pull.state.arrivals[0].began = time.Time{}
	r.pull.state.mu.Unlock()
	reader, err := (&Handle{x: r.Exchange, pull: r.pull, size: int64(len(r.data))}).Reader(0, -1)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = reader.Close() })
	return reader
}

// checkPiece checks that all of piece 0 is on disk.
func (r *receiver) checkPiece() {
	r.t.Helper()
	r.pull.state.mu.Lock()
	partial, n := r.pull.state.disk.partial, r.pull.state.pieces.layout.PieceSize
	r.pull.state.mu.Unlock()
	got := make([]byte, n)
	if _, err := partial.ReadAt(got, 0); err != nil || !bytes.Equal(got, r.data[:n]) {
		r.t.Errorf("the piece on disk: %v", err)
	}
}

const testBlock = swarm.MinPieceSize / wire.BlocksPerPiece

// While a piece arrives, a peer and a local reader get exactly the blocks that are here. They get the
// others as these come.
func TestBlocksArePassedOnAsTheyCome(t *testing.T) {
	data, d := content(4<<20, 40)
	r := startReceiver(t, data)
	from := startSender(t, r.node, data, func(s *sender) { s.until = 3*testBlock + 100 })
	fetched := make(chan swarm.Failure)
	go func() { fetched <- r.fetch(t.Context(), from) }()
	testkit.Eventually(t, "three blocks", func() bool { return r.here() == 3*testBlock })

	r.pull.state.mu.Lock()
	if ready, arriving := r.pull.state.pieceStore.readable(0, int64(len(data)), false); ready != 0 || arriving == nil {
		t.Errorf("a local reader gets %d bytes before proofWait", ready)
	}
	r.pull.state.mu.Unlock()
	reader := r.reader()
	got := make([]byte, 3*testBlock)
	if _, err := io.ReadFull(reader, got); err != nil || !bytes.Equal(got, data[:len(got)]) {
		t.Fatalf("a local reader: %v", err)
	}
	arriving, err := r.storage.openPiece(nameOf(d), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer arriving.close()
	if end, err := arriving.arriving.await(t.Context(), 0); end != 3*testBlock || err != nil {
		t.Errorf("a peer gets %d bytes, %v", end, err)
	}

	close(from.resume)
	if why := <-fetched; why != 0 {
		t.Fatalf("failure %d", why)
	}
	r.checkPiece()
	got = make([]byte, swarm.MinPieceSize-len(got))
	if _, err := io.ReadFull(reader, got); err != nil || !bytes.Equal(got, data[3*testBlock:swarm.MinPieceSize]) {
		t.Errorf("the rest of the piece for a local reader: %v", err)
	}
	if _, err := arriving.Source.ReadAt(got, 3*testBlock); err != nil || !bytes.Equal(got, data[3*testBlock:swarm.MinPieceSize]) {
		t.Errorf("the rest of the piece for a peer: %v", err)
	}
}

// If a sender stalls or hangs up, the next one sends only the blocks that are missing.
func TestNextSenderGoesOnWhereTheLastStopped(t *testing.T) {
	data, _ := content(4<<20, 41)
	for _, row := range []struct {
		name string
		edit func(*sender)
	}{
		{"it stalls and is cancelled", func(s *sender) { s.until = 5 * testBlock }},
		{"it hangs up", hangUpAfter(5*testBlock + 7)},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := startReceiver(t, data)
			bad, good := startSender(t, r.node, data, row.edit), startSender(t, r.node, data, nil)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if bad.until < int64(len(data)) {
				go func() {
					testkit.Eventually(t, "five blocks", func() bool { return r.here() == 5*testBlock })
					cancel()
				}()
			}
			if why := r.fetch(ctx, bad); why != swarm.FailedReset {
				t.Errorf("failure %d, want %d", why, swarm.FailedReset)
			}
			if why := r.fetch(t.Context(), good); why != 0 {
				t.Errorf("the next sender: failure %d", why)
			}
			if first := <-good.asked; first != 5 {
				t.Errorf("the next sender was asked for the blocks from %d on, want 5", first)
			}
			r.checkPiece()
		})
	}
}

// hangUpAfter makes a sender hang up after n bytes.
func hangUpAfter(n int64) func(*sender) {
	return func(s *sender) {
		s.edit = func(p *dataport.Piece) {
			p.Arrived = func(_ context.Context, at int64) (int64, error) {
				if at >= n {
					return 0, io.ErrUnexpectedEOF
				}
				return n, nil
			}
		}
	}
}

// wrongByte makes a sender change the byte at an offset, and keep the attestation of the right piece.
func wrongByte(data []byte, at int64) func(*sender) {
	wrong := bytes.Clone(data)
	wrong[at] ^= 1
	return func(s *sender) { s.edit = func(p *dataport.Piece) { p.Source = bytes.NewReader(wrong) } }
}

// Whoever sends all of a wrong piece is to blame. Who sends wrong blocks and hangs up is not, since it may
// have them from somebody else, nor is the honest peer that sent the rest. All their pieces are taken only
// as a whole from then on. A client that got wrong blocks gets an error.
func TestWrongBlocks(t *testing.T) {
	data, _ := content(4<<20, 42)
	for _, row := range []struct {
		name      string
		until     int64 // of what the first peer sends
		why, why2 swarm.Failure
	}{
		{"all blocks come", swarm.MinPieceSize, swarm.FailedHash, 0},
		{"some blocks come", 4 * testBlock, swarm.FailedReset, swarm.FailedBusy},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := startReceiver(t, data)
			bad := startSender(t, r.node, data, func(s *sender) {
				s.until = 4 * testBlock
				wrongByte(data, testBlock)(s)
			})
			honest := startSender(t, r.node, data, nil)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			first := make(chan swarm.Failure)
			go func() { first <- r.fetch(ctx, bad) }()
			testkit.Eventually(t, "four blocks", func() bool { return r.here() == 4*testBlock })
			reader := r.reader()
			if _, err := io.ReadFull(reader, make([]byte, 3*testBlock)); err != nil {
				t.Fatal(err)
			}
			if row.until == swarm.MinPieceSize {
				close(bad.resume)
			} else {
				cancel()
			}
			if why := <-first; why != row.why {
				t.Errorf("the first peer: failure %d, want %d", why, row.why)
			}
			if row.why2 != 0 {
				if why := r.fetch(t.Context(), honest); why != row.why2 {
					t.Errorf("the honest peer that sent the rest: failure %d, want %d", why, row.why2)
				}
			}
			if why := r.fetch(t.Context(), honest); why != 0 {
				t.Errorf("the honest peer: failure %d", why)
			}
			r.checkPiece()
			if _, err := io.Copy(io.Discard, reader); !errors.Is(err, ErrRestarted) {
				t.Errorf("the client that got wrong bytes: %v", err)
			}
			if !r.storage.wholeOnly.has(peer.ID(bad.id)) || r.storage.wholeOnly.has(peer.ID(honest.id)) != (row.why2 != 0) {
				t.Errorf("only whole pieces are taken from %v", r.storage.wholeOnly.added.Keys())
			}
			if list := r.quarantine.list(); len(list) > 0 {
				t.Errorf("quarantine: %v", list)
			}
		})
	}
}

// An honest node that passes on the blocks of a liar never sends all of the wrong piece. So the next node
// does not take it for the liar.
func TestRelayOfWrongBlocksIsNotBlamed(t *testing.T) {
	data, d := content(4<<20, 43)
	r, next := startReceiver(t, data), startReceiver(t, data)
	liar := startSender(t, r.node, data, func(s *sender) {
		s.until = 4 * testBlock
		wrongByte(data, testBlock)(s)
	})
	relay := startSender(t, next.node, data, func(s *sender) {
		s.edit = func(p *dataport.Piece) {
			arriving, err := r.storage.openPiece(nameOf(d), 0)
			if err != nil {
				t.Error(err)
				return
			}
			arriving.close()
			*p = arriving.Piece
		}
	})
	lied, passed := make(chan swarm.Failure), make(chan swarm.Failure)
	go func() { lied <- r.fetch(t.Context(), liar) }()
	testkit.Eventually(t, "four blocks at the relay", func() bool { return r.here() == 4*testBlock })
	go func() { passed <- next.fetch(t.Context(), relay) }()
	testkit.Eventually(t, "four blocks at the next node", func() bool { return next.here() == 4*testBlock })
	close(liar.resume)
	if why := <-lied; why != swarm.FailedHash {
		t.Errorf("the liar: failure %d, want %d", why, swarm.FailedHash)
	}
	if why := <-passed; why != swarm.FailedReset {
		t.Errorf("the relay: failure %d, want %d", why, swarm.FailedReset)
	}
}

func TestResponseHasToBeginWithTheRequestedBlock(t *testing.T) {
	data, _ := content(4<<20, 43)
	r := startReceiver(t, data)
	stalled := startSender(t, r.node, data, func(s *sender) { s.until = 2 * testBlock })
	whole := startSender(t, r.node, data, func(s *sender) {
		s.edit = func(p *dataport.Piece) {
			p.Off, p.Size, p.Arrived, p.Attestation = 0, swarm.MinPieceSize, nil, p.Attested()
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		testkit.Eventually(t, "two blocks", func() bool { return r.here() == 2*testBlock })
		cancel()
	}()
	r.fetch(ctx, stalled)
	arriving, err := r.storage.openPiece(r.d, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer arriving.close()
	if why := r.fetch(t.Context(), whole); why != swarm.FailedNotFound {
		t.Errorf("the whole piece: failure %d, want %d", why, swarm.FailedNotFound)
	}
	if why := r.fetch(t.Context(), startSender(t, r.node, data, nil)); why != 0 {
		t.Errorf("the missing blocks: failure %d", why)
	}
	r.checkPiece()
	if end, err := arriving.arriving.await(t.Context(), 2*testBlock); end != swarm.MinPieceSize || err != nil {
		t.Errorf("the peer that waited for the rest gets %d bytes, %v", end, err)
	}
}

// Two peers send the same piece at the same time. It is stored once.
func TestTwoSendersOfOnePiece(t *testing.T) {
	data, _ := content(4<<20, 44)
	r := startReceiver(t, data)
	slow := startSender(t, r.node, data, func(s *sender) { s.until = 2 * testBlock })
	fast := startSender(t, r.node, data, nil)
	fetched := make(chan swarm.Failure)
	go func() { fetched <- r.fetch(t.Context(), slow) }()
	testkit.Eventually(t, "two blocks", func() bool { return r.here() == 2*testBlock })
	if why := r.fetch(t.Context(), fast); why != 0 {
		t.Errorf("the fast one: failure %d", why)
	}
	close(slow.resume)
	if why := <-fetched; why != 0 {
		t.Errorf("the slow one: failure %d", why)
	}
	r.checkPiece()
	if in, twice := r.Status().BytesIn.Zone, r.Status().DuplicateBytes; in != swarm.MinPieceSize+twice || twice != swarm.MinPieceSize-2*testBlock {
		t.Errorf("%d bytes in, %d of them unused", in, twice)
	}
}

// Those who wait for the rest of a piece give up when nobody sends it, or when the node stops.
func TestWaitForBlocksEnds(t *testing.T) {
	data, _ := content(4<<20, 45)
	for name, end := range map[string]func(*receiver, context.CancelFunc){
		"the sender is lost": func(_ *receiver, cancel context.CancelFunc) { cancel() },
		"the node stops":     func(r *receiver, _ context.CancelFunc) { r.stop() },
	} {
		t.Run(name, func(t *testing.T) {
			r := startReceiver(t, data)
			from := startSender(t, r.node, data, func(s *sender) { s.until = testBlock })
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go r.fetch(ctx, from)
			testkit.Eventually(t, "a block", func() bool { return r.here() == testBlock })
			arriving, err := r.storage.openPiece(r.d, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer arriving.close()
			waited := make(chan error)
			go func() {
				_, err := arriving.arriving.await(t.Context(), testBlock)
				waited <- err
			}()
			end(r, cancel)
			if err := <-waited; !slices.Contains([]error{errStalled, errDropped}, err) {
				t.Errorf("got %v", err)
			}
		})
	}
}

// A wrong attestation after the piece is refused, and so is one from a node that is not trusted.
func TestWrongAttestationAfterPiece(t *testing.T) {
	data, _ := content(4<<20, 46)
	for _, row := range []struct {
		name string
		edit func(*wire.Attestation)
		why  swarm.Failure
	}{
		{"the signature is wrong", func(a *wire.Attestation) { a.Signature[3] ^= 1 }, swarm.FailedHash},
		{"another node's name is on it", func(a *wire.Attestation) { a.Attester = swarm.PeerID(startNode(t, nodeConfig{zone: "a"}).self) }, swarm.FailedHash},
		{"the name is none", func(a *wire.Attestation) { a.Attester = swarm.PeerID(make([]byte, wire.ProofSize-wire.SignatureSize)) }, swarm.FailedHash},
		{"its signer is distrusted", func(*wire.Attestation) {}, swarm.FailedDistrusted},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := startReceiver(t, data)
			bad := startSender(t, r.node, data, func(s *sender) {
				s.edit = func(p *dataport.Piece) {
					att := p.Attested()
					att.Signature = bytes.Clone(att.Signature)
					row.edit(&att)
					p.Attested = func() wire.Attestation { return att }
				}
			})
			if row.why == swarm.FailedDistrusted {
				r.pull.attesters.distrust(swarm.Distrust{Attester: bad.id})
			}
			if why := r.fetch(t.Context(), bad); why != row.why {
				t.Errorf("failure %d, want %d", why, row.why)
			}
			if n := r.here(); n != 0 {
				t.Errorf("%d bytes are kept", n)
			}
		})
	}
}

// Whatever others send before, an honest peer is never taken for a liar, and completes the piece at the
// second try at the latest.
func TestRandomSenders(t *testing.T) {
	data, _ := content(4<<20, 47)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 8 {
		r := startReceiver(t, data)
		for range 3 {
			at := rng.Int64N(swarm.MinPieceSize - testBlock)
			wrong, cut := wrongByte(data, at), hangUpAfter(rng.Int64N(swarm.MinPieceSize))
			both := rng.IntN(2) == 0
			bad := startSender(t, r.node, data, func(s *sender) {
				wrong(s)
				change := s.edit
				cut(s)
				if hang := s.edit; both {
					s.edit = func(p *dataport.Piece) { change(p); hang(p) }
				} else {
					s.edit = change
				}
			})
			if why := r.fetch(t.Context(), bad); why == 0 && r.here() == 0 {
				r.checkPiece() // others had sent the right bytes in place of the wrong one
			}
		}
		honest := startSender(t, r.node, data, nil)
		why := r.fetch(t.Context(), honest)
		if why == swarm.FailedBusy {
			why = r.fetch(t.Context(), honest)
		}
		if why != 0 {
			t.Errorf("the honest peer: failure %d", why)
		}
		r.checkPiece()
	}
}

// A peer that answers with a piece of another size may be honest: a liar may have told one of the two a
// wrong size of the blob. It is asked again what it has, and not taken for a liar. No honest peer sends
// more than the largest piece.
func TestPieceOfAnotherSize(t *testing.T) {
	data, _ := content(4<<20, 48)
	for size, want := range map[int64]swarm.Failure{
		2 * swarm.MinPieceSize: swarm.FailedNotFound,
		swarm.MaxPieceSize + 1: swarm.FailedProtocol,
	} {
		r := startReceiver(t, data)
		from := startSender(t, r.node, data, func(s *sender) { s.edit = func(p *dataport.Piece) { p.Size = size } })
		if why := r.fetch(t.Context(), from); why != want {
			t.Errorf("%d bytes: failure %d, want %d", size, why, want)
		}
	}
}

// While the origin is still sending the first piece, clients of all nodes get the blocks that have
// come. A peer that asks for the whole piece gets it when it is complete.
func TestOriginBlocksArePassedOnAsTheyCome(t *testing.T) {
	synctest.Test(t, passOriginBlocks) // in real time, a busy host would ask a second peer
}

func passOriginBlocks(t *testing.T) {
	data, d := content(4<<20, 44)
	o := newOrigin(data)
	o.gate, o.before = make(chan struct{}), 3*testBlock+100
	hosts, ports := simulated(t, 3)
	seed := startNode(t, nodeConfig{zone: "a", seed: true, origin: o, host: hosts[0], port: ports.Listen("seed")})
	a := startNode(t, nodeConfig{zone: "a", host: hosts[1], port: ports.Listen("a")})
	b := startNode(t, nodeConfig{zone: "a", host: hosts[2], port: ports.Listen("b")})
	mesh(t, seed, a, b)
	var readers []*Reader
	for _, n := range []*node{a, b, seed} {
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
		got := make([]byte, 3*testBlock)
		if _, err := io.ReadFull(r, got); err != nil || !bytes.Equal(got, data[:len(got)]) {
			t.Fatalf("the first blocks: %v", err)
		}
		readers = append(readers, r)
	}
	whole := make(chan error)
	go func() {
		code, err := get(a, seed, d, 0)
		for err == nil && code == http.StatusServiceUnavailable { // the seed may be busy once it has the piece
			code, err = get(a, seed, d, 0)
		}
		if err == nil && code != http.StatusOK {
			t.Errorf("status %d", code)
		}
		whole <- err
	}()
	close(o.gate)
	if err := <-whole; err != nil {
		t.Errorf("a request for the whole piece: %v", err)
	}
	for _, r := range readers {
		if rest, err := io.ReadAll(struct{ io.Reader }{r}); err != nil || !bytes.Equal(rest, data[3*testBlock:]) {
			t.Errorf("the rest: %d bytes, %v", len(rest), err)
		}
	}
	if o.sent.Load() != int64(len(data)) {
		t.Errorf("the origin sent %s copies", copies(o, data))
	}
	for _, n := range []*node{seed, a, b} {
		if twice := n.Status().DuplicateBytes; twice != 0 {
			t.Errorf("%d bytes came twice", twice)
		}
	}
}
