package unpack

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

const (
	blockSize = 4096 // bytes that a small file or a directory takes on the usual file systems
	// usualRatio is about how many times larger than a layer its files are.
	usualRatio = 3
)

// measure returns how many bytes of a disk the files of a layer take. Manifests do not say that, so
// it decompresses the layer. It stops counting above limit, and guesses if the layer is no archive
// that it can read. The only errors are those of ctx.
func measure(ctx context.Context, layer Blob, limit int64) (int64, error) {
	size, err := sumFiles(contextReader{ctx, io.NewSectionReader(layer.Data, 0, layer.Size)}, limit)
	if err != nil {
		size = max(size, usualRatio*layer.Size)
	}
	return size, ctx.Err()
}

func sumFiles(layer io.Reader, limit int64) (size int64, err error) {
	plain, err := decompress(bufio.NewReaderSize(layer, 256<<10))
	if err != nil {
		return 0, err
	}
	defer plain.Close()
	for archive := tar.NewReader(plain); size <= limit; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil && !errors.Is(err, tar.ErrInsecurePath) {
			return size, err
		}
		size += (min(h.Size, limit) + blockSize - 1) / blockSize * blockSize
		if h.Typeflag == tar.TypeDir {
			size += blockSize
		}
	}
	return size, nil
}

// decompress goes by the first bytes, as runtimes do.
func decompress(r *bufio.Reader) (io.ReadCloser, error) {
	switch start, _ := r.Peek(4); {
	case bytes.HasPrefix(start, []byte{0x1f, 0x8b}):
		return gzip.NewReader(r)
	case bytes.Equal(start, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20))
		if err != nil {
			return nil, err
		}
		return d.IOReadCloser(), nil
	}
	return io.NopCloser(r), nil
}

// contextReader fails once its context has ended.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
