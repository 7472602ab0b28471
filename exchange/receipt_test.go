package exchange

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// client takes the bytes of an answer, and counts them for other goroutines.
type client struct {
	data bytes.Buffer
	got  atomic.Int64
}

func (c *client) Write(p []byte) (int, error) {
	defer c.got.Add(int64(len(p)))
	return c.data.Write(p)
}

// writeRange starts to write a range to a new client. The channel gets the result.
func writeRange(ctx context.Context, h *Handle, off, n int64) (*client, <-chan error) {
	c, ended := new(client), make(chan error, 1)
	go func() { ended <- h.WriteRange(ctx, c, off, n) }()
	return c, ended
}

// fourBlocks makes a peer send four blocks of piece 0, with a wrong byte in the second if damaged is
// set. It returns that peer, and a handle that gets the blocks as if they had waited for proofWait.
func (r *receiver) fourBlocks(t *testing.T, damaged bool) (*sender, *Handle) {
	t.Helper()
	from := startSender(t, r.node, r.data, func(s *sender) {
		if s.until = 4 * testBlock; damaged {
			wrongByte(r.data, testBlock)(s)
		}
	})
	fetched := make(chan swarm.Failure, 1)
	go func() { fetched <- r.fetch(t.Context(), from) }()
	t.Cleanup(func() { <-fetched })
	testkit.Eventually(t, "four blocks", func() bool { return r.here() == 4*testBlock })
	r.pull.state.mu.Lock()
	r.pull.state.arrivals[0].began = time.Time{}
	r.pull.state.mu.Unlock()
	h := &Handle{x: r.Exchange, pull: r.pull, size: int64(len(r.data))}
	t.Cleanup(h.closeLast)
	return from, h
}

// A range that ends among the blocks of a peer gets its last byte only if the whole piece proves right.
func TestRangeEndsOnlyWithCheckedBytes(t *testing.T) {
	const off, n = 100, 3 * testBlock
	data, _ := content(4<<20, 50)
	for name, want := range map[string]error{"healthy peer": nil, "damaged peer": ErrRestarted} {
		t.Run(name, func(t *testing.T) {
			from, h := startReceiver(t, data).fourBlocks(t, want != nil)
			c, ended := writeRange(t.Context(), h, off, n)
			testkit.Eventually(t, "the blocks", func() bool { return c.got.Load() >= n-1 })
			close(from.resume)
			if err := <-ended; !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			if got := c.data.Bytes(); want == nil && !bytes.Equal(got, data[off:off+n]) || want != nil && len(got) != n-1 {
				t.Errorf("the client has %d of %d bytes", len(got), n)
			}
		})
	}
}

// What this node reads from the origin is what the client would get there, so a range does not wait
// for the rest of its piece.
func TestRangeFromOriginEndsAtOnce(t *testing.T) {
	data, d := content(4<<20, 51)
	o := newOrigin(data)
	o.gate, o.before = make(chan struct{}), 3*testBlock
	startNode(t, nodeConfig{zone: "a", origin: o}).pullPart(t, data, d, 100, testBlock, true)
}

// After an answer has broken off, the right bytes show whether the client has got wrong ones.
func TestUncheckedBytesAreCompared(t *testing.T) {
	data, _ := content(4<<20, 52)
	size := int64(len(data))
	for name, row := range map[string]struct {
		off  int64
		want error
	}{
		"right blob": {0, nil}, "wrong blob": {0, ErrRestarted}, "right range": {100, nil}, "wrong range": {100, ErrRestarted},
	} {
		t.Run(name, func(t *testing.T) {
			_, h := startReceiver(t, data).fourBlocks(t, row.want != nil)
			ctx, cancel := context.WithCancel(t.Context())
			c, ended := writeRange(ctx, h, row.off, size-row.off)
			testkit.Eventually(t, "the blocks", func() bool { return c.got.Load() == 4*testBlock-row.off })
			cancel()
			<-ended
			n, check := h.last.off-h.Rest().From, h.Rest().Check
			if _, err := check.Write(data[row.off:]); n != c.got.Load() || !errors.Is(err, row.want) {
				t.Errorf("%d bytes are unchecked; the check: %v", n, err)
			}
		})
	}
}

// storePieces gives a receiver pieces of data, and signs their hashes whether they are right or not.
func (r *receiver) storePieces(data []byte, first, end swarm.PieceIndex) {
	r.t.Helper()
	l := swarm.LayoutOf(r.pull.state.openedSize())
	f := originFetch{originReads: r.originReads, pull: r.pull, layout: l, FetchOrigin: swarm.FetchOrigin{Digest: r.d}}
	f.restarts = r.pull.state.restarts
	for i := first; i < end; i++ {
		off, n := l.Span(i)
		if err := f.storePiece(r.t.Context(), arrivedPiece{index: i, restarts: f.restarts, data: data[off : off+n]}); err != nil {
			r.t.Fatal(err)
		}
	}
}

// A piece with a signed hash may still be a lie. In a whole blob it counts as unchecked.
func TestSignedPiecesOfWholeBlobAreUnchecked(t *testing.T) {
	data, _ := content(4<<20, 53)
	lie := bytes.Clone(data)
	lie[swarm.MinPieceSize+1] ^= 1
	r := startReceiver(t, data)
	r.storePieces(lie, 0, 3)
	h := &Handle{x: r.Exchange, pull: r.pull, size: int64(len(data))}
	ctx, cancel := context.WithCancel(t.Context())
	c, ended := writeRange(ctx, h, 0, -1)
	testkit.Eventually(t, "three pieces", func() bool { return c.got.Load() == 3*swarm.MinPieceSize })
	cancel()
	<-ended
	n, check := h.last.off-h.Rest().From, h.Rest().Check
	if _, err := check.Write(data); n != c.got.Load() || !errors.Is(err, ErrRestarted) {
		t.Errorf("%d bytes are unchecked; the check: %v", n, err)
	}
}

// If the blob proves wrong between two ranges of one answer, the second one fails.
func TestRangesOfOneAnswerFailTogether(t *testing.T) {
	data, d := content(4<<20, 54)
	r := startReceiver(t, data)
	r.storePieces(make([]byte, len(data)), 0, 1)
	h := &Handle{x: r.Exchange, pull: r.pull, size: int64(len(data))}
	defer h.closeLast()
	if err := h.WriteRange(t.Context(), io.Discard, 0, 100); err != nil {
		t.Fatal(err)
	}
	r.pull.state.mu.Lock()
	r.pull.state.restart()
	r.pull.state.mu.Unlock()
	if err := h.WriteRange(t.Context(), io.Discard, 200, 100); !errors.Is(err, ErrRestarted) {
		t.Errorf("the second range of %s: %v", d, err)
	}
}

// The origin's rest of a complete blob is checked from the piece in which the client stands.
func TestRestOfACompleteBlobIsChecked(t *testing.T) {
	const piece = swarm.MinPieceSize
	data, d := content(3*piece+100, 55)
	n := startNode(t, nodeConfig{zone: "a", dir: t.TempDir()})
	if err := n.store.Put(d, "", data); err != nil {
		t.Fatal(err)
	}
	h, err := n.openStored(demand{Request: fetch.Request{Digest: d}})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(h.WriteRange(t.Context(), io.Discard, 0, piece+10), h.Close()); err != nil {
		t.Fatal(err)
	}
	for wrongAt, want := range map[int]error{0: nil, piece + 10: ErrRestarted, len(data) - 1: ErrRestarted} {
		sent := bytes.Clone(data)
		sent[wrongAt] ^= 1
		from, check := h.Rest().From, h.Rest().Check
		if _, err := check.Write(sent[from:]); from != piece || !errors.Is(err, want) {
			t.Errorf("wrong byte at %d: the rest from %d: %v", wrongAt, from, err)
		}
	}
}

// hangsUp is a client that takes some bytes. Then it calls last, and fails.
type hangsUp struct {
	left int
	last func()
}

func (c *hangsUp) Write(p []byte) (int, error) {
	n := min(len(p), c.left)
	c.left -= n
	if c.left > 0 {
		return n, nil
	}
	c.last()
	return n, io.ErrClosedPipe
}

// A client may join a pull just before the blob is stored, or read more slowly than it arrives.
// Its rest is checked like that of a complete blob, also after the pull has closed its files.
func TestRestOfAVerifiedPullIsChecked(t *testing.T) {
	const piece = swarm.MinPieceSize
	data, _ := content(4*piece+100, 56)
	rows := map[string]bool{"verified before the read": true, "verified during the read": false}
	for name, early := range rows {
		t.Run(name, func(t *testing.T) {
			r := startReceiver(t, data)
			r.storePieces(data, 0, 5)
			h := &Handle{x: r.Exchange, pull: r.pull, size: int64(len(data))}
			if early {
				r.pull.state.becomeVerified()
			}
			c := &hangsUp{piece + 10, r.pull.state.becomeVerified}
			err := h.WriteRange(t.Context(), c, 0, -1)
			if !errors.Is(err, io.ErrClosedPipe) {
				t.Fatal(err)
			}
			h.closeLast()
			r.storage.commit(t.Context(), r.pull, r.pull.state.partial())

			wants := map[int]error{0: nil, piece + 10: ErrRestarted, len(data) - 1: ErrRestarted}
			for wrongAt, want := range wants {
				sent := bytes.Clone(data)
				sent[wrongAt] ^= 1
				rest := h.Rest()
				_, err := rest.Check.Write(sent[rest.From:])
				if rest.From != piece || !rest.Verified || !errors.Is(err, want) {
					t.Errorf("wrong byte at %d: the rest from %d, verified %v: %v",
						wrongAt, rest.From, rest.Verified, err)
				}
			}
		})
	}
}

// While a client is slow to take a wrong piece, the pull begins again and proves right. That proves
// nothing about the bytes of this client.
func TestSecondTryDoesNotVouchForTheFirst(t *testing.T) {
	const piece = swarm.MinPieceSize
	data, _ := content(4*piece, 57)
	lie := bytes.Clone(data)
	lie[0] ^= 1
	r := startReceiver(t, data)
	r.storePieces(lie, 0, 4)
	h := &Handle{x: r.Exchange, pull: r.pull, size: int64(len(data))}
	defer h.closeLast()
	fetchAgain := func() {
		r.pull.state.discard(nil)
		err := r.pull.resetPartial()
		if err != nil {
			t.Fatal(err)
		}
		r.storePieces(data, 0, 4)
		r.pull.state.becomeVerified()
	}
	err := h.WriteRange(t.Context(), &hangsUp{piece + 10, fetchAgain}, 0, -1)
	if !errors.Is(err, io.ErrClosedPipe) {
		t.Fatal(err)
	}
	rest := h.Rest()
	_, err = rest.Check.Write(data[rest.From:])
	if rest.Verified || !errors.Is(err, ErrRestarted) {
		t.Errorf("the rest from %d, verified %v: %v", rest.From, rest.Verified, err)
	}
}
