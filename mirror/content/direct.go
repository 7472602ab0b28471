package content

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/send"
)

// Direct passes responses of origins on to clients, past the exchange. It keeps to the node's rate
// limits, and counts the bytes. It is safe for concurrent use.
type Direct struct {
	Limits *pace.Limits
	read   atomic.Int64
}

// BytesRead returns how many bytes have come from origins.
func (d *Direct) BytesRead() int64 { return d.read.Load() }

// Get requests n bytes from offset off, or all of the content if n is negative. The body may begin earlier
// and end later, as at a server that ignores ranges.
type Get func(ctx context.Context, off, n int64) (exchange.OriginBody, error)

// Open sends the request for the first range of q. The Size of that response is that of the content.
func (d *Direct) Open(ctx context.Context, q fetch.Request, get Get) (send.Content, error) {
	exchange.DeliveryOf(ctx).Open(time.Now())
	p := &passedOn{direct: d, get: get, registry: q.Ref.Registry}
	err := p.request(ctx, q.First().Off, q.First().Len)
	if err != nil {
		return nil, err
	}
	p.size = p.body.Size
	return p, nil
}

// passedOn is content that is read from its origin for one client. It implements send.Content.
type passedOn struct {
	direct   *Direct
	get      Get
	size     int64
	registry string

	body   exchange.OriginBody // the last response
	unread byterange.Span      // what it was requested for; zero once it is being read
	cancel context.CancelFunc  // ends that response; nil before the first
}

// supplier is who has sent the bytes that are passed on.
var supplier = exchange.Supplier{Source: "origin", SecondCopy: exchange.ReasonPassedOn}

func (p *passedOn) Size() int64 { return p.size }

func (p *passedOn) Close() error {
	if p.cancel != nil {
		p.cancel()
	}
	return nil
}

// request replaces the response. ctx bounds only the wait for its header.
func (p *passedOn) request(ctx context.Context, off, n int64) error {
	_ = p.Close()
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	began := time.Now()
	body, err := p.get(life, off, n)
	exchange.DeliveryOf(ctx).Add(supplier, 0, time.Since(began))
	if err != nil {
		cancel()
		return cmp.Or(context.Cause(ctx), err)
	}
	p.body = body
	p.cancel = sync.OnceFunc(func() {
		_ = body.Close()
		cancel()
	})
	p.unread = byterange.Span{Off: off, Len: n}
	if n < 0 {
		p.unread.Len = body.Size
	}
	return nil
}

// WriteRange requests the rest if a registry's response breaks off after it has brought something.
func (p *passedOn) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	for {
		if p.unread != (byterange.Span{Off: off, Len: n}) {
			if err := p.request(ctx, off, n); err != nil {
				return err
			}
		}
		written, err := p.writeBody(ctx, w, off, n)
		off += written
		n -= written
		var cut *origin.Error
		brokeOff := errors.As(err, &cut) && cut.Temporary
		if !brokeOff || written == 0 || ctx.Err() != nil {
			return err
		}
	}
}

func (p *passedOn) writeBody(ctx context.Context, w io.Writer, off, n int64) (int64, error) {
	defer context.AfterFunc(ctx, p.cancel)()
	p.unread = byterange.Span{}
	skipping, _ := exchange.WithDelivery(ctx) // the client does not get these bytes
	_, err := p.copy(skipping, io.Discard, p.body, off-p.body.Offset)
	if err != nil {
		return 0, fmt.Errorf("skip to byte %d: %w", off, err)
	}
	return p.copy(ctx, w, p.body, n)
}

// copySize is how many bytes are passed on at a time.
const copySize = 128 << 10

// copy writes the next n bytes of a response to w, or all if n is negative. At the rate limits, it
// has priority over background transfers.
func (p *passedOn) copy(ctx context.Context, w io.Writer, body io.Reader, n int64) (written int64, err error) {
	d := p.direct
	size := int64(copySize)
	if n >= 0 {
		size = min(size, n)
		body = io.LimitReader(body, n)
	}
	buf := make([]byte, size)
	err = ctx.Err()
	for written != n && err == nil {
		began := time.Now()
		var got int
		got, _, err = pace.Read(ctx, swarm.Foreground, body, buf, d.Limits.Origin, d.Limits.Download, d.Limits.Zone.For(p.registry))
		d.read.Add(int64(got))
		exchange.DeliveryOf(ctx).Add(supplier, int64(got), time.Since(began))
		sent, refused := w.Write(buf[:got])
		written += int64(sent)
		if refused != nil {
			return written, refused
		}
	}
	ended := err == io.EOF || err == io.ErrUnexpectedEOF // a broken connection is another error
	switch {
	case written == n, ended && n < 0:
		return written, nil
	case ended:
		return written, fmt.Errorf("%w: %d bytes are missing", io.ErrUnexpectedEOF, n-written)
	}
	return written, err
}
