package content

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/send"
)

// output takes the bytes of one range from the sources, and brings them to the client. Each change
// of the source may put more checks in front of the earlier ones.
type output struct {
	start, n int64 // of the range; n is negative if the size is unknown
	whole    bool  // the range is all of the content

	to       io.Writer
	pos      int64      // offset of the byte that to takes next
	furthest int64      // the highest pos so far
	err      error      // of the client or of a check; no other source helps then
	held     []*heldEnd // the one nearest to the client first
}

func (o *output) Write(p []byte) (n int, err error) {
	n, o.err = o.to.Write(p)
	o.pos += int64(n)
	o.furthest = max(o.furthest, o.pos)
	return n, o.err
}

// left returns how many bytes are still to come, or -1 if that is unknown.
func (o *output) left() int64 {
	if o.n < 0 {
		return -1
	}
	return o.start + o.n - o.pos
}

// rewind makes the output take the bytes from an earlier offset again. check gets all bytes first,
// and the client gets only those that are new.
func (o *output) rewind(from int64, check io.Writer) {
	o.to = io.MultiWriter(check, &skipper{o.to, o.pos - from})
	o.pos = from
}

// checkDigest rewinds to the first byte, and holds back the end until the digest matches.
func (o *output) checkDigest(d digest.Digest) {
	o.rewind(0, io.Discard)
	sum := d.Verifier()
	o.holdEnd(sum, func() error {
		if !sum.Verified() {
			return fmt.Errorf("%w: %s", exchange.ErrCorruptOrigin, d)
		}
		return nil
	})
}

// holdEnd writes all bytes to sum, and holds back the last ones until finish has called check.
func (o *output) holdEnd(sum io.Writer, check func() error) {
	h := &heldEnd{to: o.to, check: check}
	o.to = io.MultiWriter(sum, h)
	o.held = append(o.held, h)
}

// finish sends what was held back, if it passes its check.
func (o *output) finish() error {
	for _, h := range slices.Backward(o.held) {
		if err := h.check(); err != nil {
			return err
		}
		if err := h.send(len(h.data)); err != nil {
			return err
		}
	}
	return nil
}

// rereadTimeout is how long reread waits for the next bytes. They are on disk, or gone.
const rereadTimeout = 10 * time.Second

// reread reads again the bytes that a source has delivered before, as far as the source still has
// them. They are needed to check the digest, and this way the origin need not send them. reread
// fails only if they have proved wrong.
func (o *output) reread(ctx context.Context, source send.Content) error {
	if o.furthest == 0 {
		return nil
	}
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	dog := watchdog{first: rereadTimeout, next: rereadTimeout}
	err := dog.watch(ctx, rereader{o, enough}, func(ctx context.Context, w io.Writer) error {
		return source.WriteRange(ctx, w, 0, o.n) // with a shorter range, the source would hold back its last byte
	})
	if failureOf(err) == ofContent {
		return err
	}
	return o.err
}

// rereader takes only bytes that the output has had before. Then it calls done.
type rereader struct {
	out  *output
	done func()
}

func (w rereader) Write(p []byte) (int, error) {
	missing := w.out.furthest - w.out.pos
	if int64(len(p)) < missing {
		return w.out.Write(p)
	}
	defer w.done()
	n, err := w.out.Write(p[:missing])
	return n, cmp.Or(err, io.ErrShortWrite)
}

// skipper drops the first bytes that it gets, and passes on the others.
type skipper struct {
	to   io.Writer
	skip int64
}

func (w *skipper) Write(p []byte) (int, error) {
	skipped := int(min(w.skip, int64(len(p))))
	w.skip -= int64(skipped)
	n, err := w.to.Write(p[skipped:])
	return skipped + n, err
}

// heldBack is how many bytes a client gets only after the check, at least.
const heldBack = 64 << 10

// heldEnd passes on all but the last bytes that it has got.
type heldEnd struct {
	to    io.Writer
	check func() error
	data  []byte
}

func (h *heldEnd) Write(p []byte) (int, error) {
	h.data = append(h.data, p...)
	if len(h.data) <= 2*heldBack {
		return len(p), nil
	}
	return len(p), h.send(len(h.data) - heldBack)
}

func (h *heldEnd) send(n int) error {
	_, err := h.to.Write(h.data[:n])
	h.data = append(h.data[:0], h.data[n:]...)
	return err
}
