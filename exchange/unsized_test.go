package exchange

import (
	"bytes"
	"errors"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// trickle is a body that sends some bytes at a time, with pauses.
type trickle struct {
	left, each int
	pause      time.Duration
	closed     chan struct{}
	end        error // once nothing is left
}

func (b *trickle) Read(p []byte) (int, error) {
	select {
	case <-time.After(b.pause):
	case <-b.closed:
		return 0, errors.New("closed")
	}
	n := min(b.each, b.left, len(p))
	if b.left -= n; b.left == 0 {
		return n, b.end
	}
	return n, nil
}

func (b *trickle) Close() error {
	close(b.closed)
	return nil
}

// A body of unknown size may take any time while bytes come, and each read counts as a sign that
// the blob is on its way. A body that hardly moves is given up, and one that breaks off is an
// error.
func TestSpool(t *testing.T) {
	for _, row := range []struct {
		name  string
		body  trickle
		limit int64 // how fast the node may read origins, in bytes a second; 0: no limit
		takes time.Duration
		err   error
	}{
		{"slow", trickle{left: 1 << 20, each: 4 << 10, pause: 2 * time.Second, end: io.EOF}, 0, 512 * time.Second, nil},
		{"too slow, but short", trickle{left: 30, each: 1, pause: time.Second, end: io.EOF}, 0, 30 * time.Second, nil},
		{"fast, on a node with a low rate limit", trickle{left: 1 << 20, each: 1 << 20, end: io.EOF}, 512, 2048 * time.Second, nil},
		{"too slow", trickle{left: 1 << 20, each: 100, pause: time.Second, end: io.EOF}, 0, 66 * time.Second, errTrickle},
		{"breaks off", trickle{left: 1 << 20, each: 64 << 10, pause: time.Second, end: io.ErrUnexpectedEOF}, 0, 17 * time.Second, io.ErrUnexpectedEOF},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, err := os.CreateTemp(t.TempDir(), "spool")
				if err != nil {
					t.Fatal(err)
				}
				defer f.Close()
				body := row.body
				body.closed = make(chan struct{})
				in := intake{limits: &pace.Limits{Origin: pace.New(row.limit)}, counters: new(counters)}
				p := newPull(digest.FromString("spooled"), nil)
				fetch := originFetch{originReads: &originReads{intake: in}, pull: p}
				began := time.Now()
				n, err := fetch.fillSpool(t.Context(), f, OriginBody{ReadCloser: closeOnce(&body), Size: -1})
				took := time.Since(began)
				if !errors.Is(err, row.err) || row.err == nil && n != int64(row.body.left) {
					t.Errorf("%d bytes, %v", n, err)
				}
				if took < row.takes*95/100 || took > row.takes*105/100 {
					t.Errorf("it took %v, want about %v", took, row.takes)
				}
				if info, err := f.Stat(); err != nil || info.Size() != n {
					t.Errorf("%d bytes on disk of %d, %v", info.Size(), n, err)
				}
				if in := fetch.counters.in.origin.Load(); in != n {
					t.Errorf("counted %d bytes, read %d", in, n)
				}
				if since := time.Since(p.unsized.lastSign()); row.limit == 0 && since > row.body.pause {
					t.Errorf("the last sign was %v ago", since)
				}
			})
		})
	}
}

// If the client knows the size, the blob flows while the origin sends it, though the origin tells no
// length.
func TestKnownSizeNeedsNoSpool(t *testing.T) {
	data, d := content(8<<20, 3)
	o := newOrigin(data)
	o.noRange, o.noSize = true, true
	o.gate, o.before = make(chan struct{}), 4<<20
	n := startNode(t, nodeConfig{zone: "a", origin: o})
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
	first := make([]byte, 2<<20)
	if _, err := io.ReadFull(struct{ io.Reader }{r}, first); err != nil {
		t.Fatal(err)
	}
	close(o.gate)
	rest, err := io.ReadAll(struct{ io.Reader }{r})
	if err != nil || !bytes.Equal(append(first, rest...), data) {
		t.Errorf("%d bytes, %v", len(first)+len(rest), err)
	}
}

// A client may believe in a wrong size. If the origin tells none, that comes to light at the end of the
// blob. Then the client gets an error, and the blob if it asks again without a size.
func TestWrongSizeOfUnsizedBlob(t *testing.T) {
	for _, row := range []struct {
		name       string
		size, told int
	}{
		{"a bit more", 1000, 70},
		{"a bit less", 1000, 2000},
		{"one piece, told to be many", 1000, 5 << 20},
		{"more pieces", 5 << 20, 2 << 20},
		{"fewer pieces", 2 << 20, 5 << 20},
	} {
		t.Run(row.name, func(t *testing.T) {
			data, d := content(row.size, 4)
			o := newOrigin(data)
			o.noRange, o.noSize = true, true
			n := startNode(t, nodeConfig{zone: "a", origin: o})
			h, err := n.Open(t.Context(), want(d, int64(row.told)))
			if err == nil {
				var r *Reader
				if r, err = h.Reader(0, -1); err != nil {
					t.Fatal(err)
				}
				_, err = io.Copy(io.Discard, struct{ io.Reader }{r})
				_ = r.Close()
				_ = h.Close()
			}
			if !errors.Is(err, ErrCorruptOrigin) {
				t.Errorf("with the wrong size: %v", err)
			}
			n.mustPull(want(d, -1), data)
		})
	}
}

// Exchange.Pull tells which peer reads a blob of unknown size.
func TestPullNamesReader(t *testing.T) {
	x := startNode(t, nodeConfig{}).Exchange
	d := digest.FromString("x")
	if _, ok := x.Pull(d); ok {
		t.Error("a pull without a pull")
	}
	p := x.pulls.getOrStart(d)
	x.act(t.Context(), swarm.Await{Digest: d, Reader: "peer"})
	if status, ok := x.Pull(d); !ok || status.Reader != "peer" || status.Size != -1 {
		t.Errorf("%+v", status)
	}
	p.unsized.add(7)
	if status, _ := x.Pull(d); status.Reader != "" || status.Spooled != 7 {
		t.Errorf("while this node reads it: %+v", status)
	}
	x.act(t.Context(), swarm.Await{Digest: d, Reader: "peer"})
	p.state.pieces.size = 10
	if status, _ := x.Pull(d); status.Reader != "" || status.Spooled != 0 {
		t.Errorf("once its size is known: %+v", status)
	}
}
