package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/seed/file"
)

// passthrough is a file that is read from its origin for one client and not stored. It implements
// send.Content.
type passthrough struct {
	version *fileVersion
	size    int64      // bytes; -1: unknown until the end
	body    *file.Body // the response, if the origin was asked already
	cancel  context.CancelFunc
}

// openPassthrough opens a file that is not shared. If the version has no strong validator or seems
// to be empty, it requests the file at once, because only the answer to a GET tells the real size.
func (v *fileVersion) openPassthrough(ctx context.Context) (*passthrough, error) {
	p := &passthrough{version: v, size: v.info.Size}
	if p.body = v.source.early.take(); p.body != nil {
		p.size, p.cancel = p.body.Size, func() {}
		return p, nil
	}
	if (v.source.version.Strong() || v.source.hub) && v.info.Size != 0 {
		return p, nil
	}
	var reading context.Context
	reading, p.cancel = context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, p.cancel)
	body, err := v.source.client.Read(reading, v.source.request, v.source.version, 0, -1)
	if err == nil && !stop() {
		err = errors.Join(context.Cause(ctx), body.Close())
	}
	if err != nil {
		stop()
		p.cancel()
		return nil, clientError(err)
	}
	p.body, p.size = body, body.Size
	return p, nil
}

// Size implements send.Content.
func (p *passthrough) Size() int64 { return p.size }

// Header implements gateway.Described. Without a strong validator, the response may be about another
// version than the one that Stat saw.
func (p *passthrough) Header() http.Header {
	if p.body == nil {
		return nil
	}
	return p.body.Header
}

// Close implements send.Content.
func (p *passthrough) Close() error {
	if p.body == nil {
		return nil
	}
	p.cancel()
	return p.body.Close()
}

// WriteRange implements send.Content. It sends the request to the origin, unless there is a
// response already.
func (p *passthrough) WriteRange(ctx context.Context, w io.Writer, off, n int64) (err error) {
	if n < 0 && p.size >= 0 {
		n = p.size - off
	}
	whole := off == 0 && (n < 0 || n == p.size)
	body, v := p.body, p.version
	switch {
	case body == nil:
		if body, err = v.source.send(ctx, off, n); err != nil {
			return clientError(err)
		}
		defer body.Close()
	case !whole:
		return clientError(file.ErrNoRange)
	case ctx.Err() != nil:
		return ctx.Err()
	}
	defer context.AfterFunc(ctx, func() { _ = body.Close() })()
	var d digest.Digest
	var content io.Reader = body
	if whole {
		d = v.digest
		content = v.source.checkGit(body)
	}
	return clientError(PassOn(ctx, w, content, n, d, v.files.cfg.Limits, exchange.Supplier{Source: "origin"}))
}

// PassOn copies n bytes from the answer of an origin to the client that waits for them, and stores
// nothing. A negative n means to the end. Unless d is empty, the last bytes go out only if all of
// them have the digest d.
func PassOn(ctx context.Context, w io.Writer, answer io.Reader, n int64, d digest.Digest, limits *pace.Limits, from exchange.Supplier) error {
	sum := io.Discard
	verified := func() bool { return true }
	if d != "" {
		v := d.Verifier()
		sum, verified = v, v.Verified
	}
	paced := pacedReader{ctx, answer, limits}
	held, next := make([]byte, 0, passOnSize), make([]byte, passOnSize)
	for {
		if n >= 0 {
			next = next[:min(int64(len(next)), n)]
		}
		begun := time.Now()
		got, err := io.ReadFull(paced, next)
		exchange.DeliveryOf(ctx).Add(from, int64(got), time.Since(begun))
		_, _ = sum.Write(next[:got])
		if n >= 0 {
			n -= int64(got)
		}
		last := n == 0 || err == io.EOF || err == io.ErrUnexpectedEOF // a broken connection is another error
		switch {
		case !last && err != nil:
			return err
		case last && n > 0:
			return fmt.Errorf("%w: %d bytes are missing", io.ErrUnexpectedEOF, n)
		case last && !verified():
			return fmt.Errorf("%w: %s", exchange.ErrCorruptOrigin, d)
		}
		if _, err := w.Write(held); err != nil {
			return err
		}
		if last {
			_, err := w.Write(next[:got])
			return err
		}
		held, next = next[:got], held[:cap(held)]
	}
}

// passOnSize is how many bytes PassOn reads at a time. It holds back as many until it has the next
// ones.
const passOnSize = 128 << 10

// pacedReader keeps to the node's rate limits, before background transfers.
type pacedReader struct {
	ctx    context.Context
	from   io.Reader
	limits *pace.Limits
}

func (r pacedReader) Read(p []byte) (int, error) {
	n, _, err := pace.Read(r.ctx, swarm.Foreground, r.from, p, r.limits.Origin, r.limits.Download)
	return n, err
}
