package content

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/mirror/internal/verified"
	"github.com/meshd-project/meshd/mirror/send"
)

// Content is an open layer or file. It implements send.Content. One goroutine uses it.
type Content struct {
	reader *Reader
	mesh   Mesh
	read   Read
	size   int64

	step      step            // the present one
	steps     []step          // the later ones
	source    send.Content    // of the present step
	firstByte time.Time       // when it is due from source
	begun     bool            // some source has delivered a byte
	written   int             // how many of read.Ranges are done
	keeper    exchange.Keeper // takes a copy of content that comes from the origin; else nil

	meshErr error // why the mesh has failed, or nil
	err     error // what the client gets if no step is left
}

// handle is content from the exchange, whose Handle describes the methods.
type handle interface {
	MayGiveWay(probe func(context.Context) error)
	Rest() exchange.Rest
	Stored() (size int64, whole bool)
}

var _ handle = (*exchange.Handle)(nil)

// Size implements send.Content.
func (c *Content) Size() int64 { return c.size }

// Close implements send.Content.
func (c *Content) Close() error { return c.source.Close() }

// IsStored reports whether the content has come from the mesh, and all of it is on this disk.
func (c *Content) IsStored() bool {
	h, whole := c.source.(handle)
	if whole {
		_, whole = h.Stored()
	}
	return whole
}

// WriteRange implements send.Content.
func (c *Content) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	if n < 0 && c.size >= 0 {
		n = c.size - off
	}
	out := &output{to: w, pos: off, start: off, n: n, whole: off == 0 && n == c.size}
	defer c.dropCopy()
	if out.whole && c.read.Git != "" {
		sum := verified.Git(c.read.Git, c.read.Size)
		out.holdEnd(sum, sum.Check)
	}
	if c.step.via != viaMesh && c.needsDigest(out) {
		out.checkDigest(c.read.Digest)
		c.keep(out)
	}
	for out.left() != 0 {
		from := out.pos
		err := c.watchdog().watch(ctx, out, func(ctx context.Context, w io.Writer) error {
			return c.source.WriteRange(ctx, w, out.pos, out.left())
		})
		delivered := out.pos > from
		c.begun = c.begun || delivered
		if err == nil {
			break
		}
		if out.err != nil || out.left() == 0 {
			return err
		}
		c.noteFailure(ctx, err)
		err = c.switchSource(ctx, out, delivered)
		if err != nil {
			return err
		}
	}
	c.written++
	if err := out.finish(); err != nil {
		return err
	}
	c.commitCopy()
	return nil
}

// needsDigest reports whether the digest can be checked. Files without one have a made-up name.
func (c *Content) needsDigest(out *output) bool {
	return out.whole && c.read.Digest != "" && !store.IsFile(c.read.Digest)
}

// switchSource replaces the source that has failed by the next one of the plan.
func (c *Content) switchSource(ctx context.Context, out *output, delivered bool) error {
	if len(c.steps) == 0 {
		return c.err
	}
	failed := c.source
	var rest exchange.Rest
	if h, ok := failed.(handle); ok && delivered {
		rest = h.Rest()
		out.rewind(rest.From, rest.Check)
	}
	if c.needsDigest(out) && !rest.Verified {
		out.checkDigest(c.read.Digest)
		c.keep(out)
		err := out.reread(ctx, failed)
		if err != nil {
			return err
		}
	}
	err := c.openNext(ctx, c.rangesLeft(out))
	if err != nil {
		return err
	}
	_ = failed.Close()
	size := c.source.Size()
	switch {
	case size == c.size:
		return nil
	case c.begun:
		return fmt.Errorf("%d bytes at one source and %d at the next: %w", c.size, size, exchange.ErrSize)
	}
	c.size = size
	return send.ErrResized
}

// rangesLeft returns what the next source has to deliver.
func (c *Content) rangesLeft(out *output) []byterange.Span {
	if !c.begun || out.whole && out.pos == 0 {
		return c.read.Ranges
	}
	later := c.read.Ranges[min(c.written+1, len(c.read.Ranges)):]
	return append([]byterange.Span{{Off: out.pos, Len: out.left()}}, later...)
}

// openNext goes through the plan until a source is open.
func (c *Content) openNext(ctx context.Context, ranges []byterange.Span) error {
	for len(c.steps) > 0 {
		c.step = c.steps[0]
		c.steps = c.steps[1:]
		q := c.read.Request
		q.Ranges = ranges
		q.From &^= c.step.without
		q.OriginDown = q.OriginDown || c.step.when == ifLeftRange
		if !c.holds(ctx, c.step.when, q) {
			continue
		}
		source, err := c.open(ctx, q)
		if err == nil {
			c.source = source
			c.logFallback()
			return nil
		}
		if c.step.timeout > 0 && ctx.Err() == nil {
			c.reader.links.Add(q.Digest, time.Now())
		}
		c.noteFailure(ctx, err)
	}
	return c.err
}

func (c *Content) holds(ctx context.Context, when condition, q fetch.Request) bool {
	switch when {
	case ifOriginUp:
		return !c.read.IsOriginDown()
	case ifOffered:
		return c.mesh.Offered(ctx, q)
	case ifWasteful:
		return !c.mesh.WorthPieces(ctx, q)
	case ifLeftRange:
		return errors.Is(c.meshErr, store.ErrNoSpace)
	}
	return true
}

// open opens the source of the present step.
func (c *Content) open(ctx context.Context, q fetch.Request) (source send.Content, err error) {
	open := c.read.Origin.Open
	c.firstByte = time.Now().Add(OriginTimeout)
	switch c.step.via {
	case viaMesh:
		open = c.openMesh
		c.firstByte = time.Now().Add(c.read.FirstByteTimeout)
	case viaParts:
		open = c.read.Origin.(partsSource).openParts
	}
	dog := c.watchdog()
	if c.step.timeout > 0 {
		dog = watchdog{first: c.step.timeout}
	}
	err = dog.watch(ctx, nil, func(ctx context.Context, _ io.Writer) error {
		source, err = open(ctx, q)
		return err
	})
	return source, err
}

// openMesh opens the content in the mesh. If the origin can still send the rest, it allows the
// exchange to give the blob's room on the disk to the client (exchange.ErrGaveWay).
func (c *Content) openMesh(ctx context.Context, q fetch.Request) (send.Content, error) {
	if c.read.BeforeMesh != nil {
		c.read.BeforeMesh()
	}
	source, err := c.mesh.Open(ctx, q)
	originFollows := len(c.steps) > 0 && !q.OriginDown
	if h, ok := source.(handle); ok && originFollows {
		h.MayGiveWay(c.probe)
	}
	return source, err
}

// probe tests whether the origin could send the rest. It returns an error unless the origin sends
// the first byte and reports the same size.
func (c *Content) probe(ctx context.Context) error {
	ctx, _ = exchange.WithDelivery(ctx) // the client does not get this byte
	q := c.read.Request
	q.Size = c.size
	q.Ranges = []byterange.Span{{Len: 1}}
	source, err := c.read.Origin.Open(ctx, q)
	if err != nil {
		return err
	}
	defer source.Close()
	if source.Size() != c.size {
		return exchange.ErrSize
	}
	return source.WriteRange(ctx, io.Discard, 0, 1)
}

// logFallback logs a switch from the mesh to the origin. For some ranges that is the usual way, so
// it is logged only at the debug level.
func (c *Content) logFallback() {
	if c.step.via != viaOrigin || c.meshErr == nil {
		return
	}
	write := log.Warnw
	if len(c.read.Ranges) > 0 && (c.read.Link != nil || errors.Is(c.meshErr, store.ErrNoSpace)) {
		write = log.Debugw
	}
	message := "the mesh does not deliver a blob, reading it from the registry"
	switch {
	case c.read.Kind == fetch.File:
		write("the mesh does not deliver a file, reading it from its server", "blob", c.read.Digest, "err", c.meshErr)
		return
	case c.begun:
		message = "blob failed midway, reading the rest from the registry"
	}
	write(message, "blob", c.read.Digest, "ref", c.read.Ref.String(), "origin", c.read.Registry, "err", c.meshErr)
}
