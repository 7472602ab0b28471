package files

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/fetch"
)

var errOtherContent = errors.New("the origin sends another content")

// confirm reads a file from its origin once more, and returns nil if the stored bytes are the same.
// It reads the whole file in one response, so it never confirms a mix of two contents.
func (f *Files) confirm(ctx context.Context, name digest.Digest, stored *io.SectionReader) error {
	src, ok := f.sources.Peek(name)
	if !ok {
		return errUnknownFile
	}
	get := func(ctx context.Context, off, n int64) (exchange.OriginBody, error) {
		body, err := src.send(ctx, off, n)
		if err != nil {
			return exchange.OriginBody{}, err
		}
		return exchange.OriginBody{ReadCloser: body, Size: stored.Size(), Offset: body.Offset}, nil
	}
	again, err := f.cfg.Direct.Open(ctx, fetch.Request{Kind: fetch.File, Size: stored.Size()}, get)
	if err != nil {
		return err
	}
	defer again.Close()
	return again.WriteRange(ctx, &comparer{want: stored}, 0, stored.Size())
}

// comparer is a writer that fails as soon as it gets other bytes than want has.
type comparer struct {
	want io.Reader
	buf  bytes.Buffer
}

func (c *comparer) Write(p []byte) (int, error) {
	c.buf.Reset()
	if _, err := io.CopyN(&c.buf, c.want, int64(len(p))); err != nil {
		return 0, err
	}
	if !bytes.Equal(c.buf.Bytes(), p) {
		return 0, errOtherContent
	}
	return len(p), nil
}
