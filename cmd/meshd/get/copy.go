package get

import (
	"context"
	"hash"
	"io"
	"sync"
)

// A download has at most copyBuffers buffers of copyBuffer bytes between reading and hashing.
const (
	copyBuffer  = 256 << 10
	copyBuffers = 64
)

// buffers lets the many small files of a model use the same few buffers.
var buffers = sync.Pool{New: func() any { return new([copyBuffer]byte) }}

// copyBody copies the body of a response to w and to h, which may be nil. It reads, writes and
// hashes in parallel. Unless w fails, both have got the same total bytes when it returns, so that
// another attempt can continue there.
func (j *Job) copyBody(ctx context.Context, w io.Writer, h hash.Hash, body io.ReadCloser) (total int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = body.Close() })()
	// The buffers circle through these channels. Each has room for all, so no send blocks.
	free, read, written := make(chan []byte, copyBuffers), make(chan []byte, copyBuffers), make(chan []byte, copyBuffers)
	for range copyBuffers {
		free <- nil // taken on first use: most small files need only one
	}
	var stages sync.WaitGroup
	var readErr error
	stages.Go(func() {
		defer close(read)
		readErr = j.readBody(ctx, body, free, read)
	})
	stages.Go(func() {
		for buf := range written {
			if h != nil {
				h.Write(buf)
			}
			free <- buf
		}
	})
	for buf := range read {
		if len(buf) == 0 {
			free <- buf
			continue
		}
		if _, err = w.Write(buf); err != nil {
			cancel()
			break
		}
		total += int64(len(buf))
		j.Progress.Add(len(buf))
		written <- buf
	}
	close(written)
	stages.Wait()
	close(free)
	for buf := range free {
		if buf != nil {
			buffers.Put((*[copyBuffer]byte)(buf[:copyBuffer]))
		}
	}
	if err != nil {
		return total, err
	}
	return total, readErr
}

// readBody reads body into buffers from free and sends them to read, no faster than Job.Limit
// allows.
func (j *Job) readBody(ctx context.Context, body io.Reader, free <-chan []byte, read chan<- []byte) error {
	size := copyBuffer
	if j.Limit != nil {
		size = min(size, j.Limit.Burst())
	}
	for {
		var buf []byte
		select {
		case buf = <-free:
		case <-ctx.Done():
			return ctx.Err()
		}
		if buf == nil {
			buf = buffers.Get().(*[copyBuffer]byte)[:]
		}
		n, err := body.Read(buf[:size])
		if j.Limit != nil && j.Limit.WaitN(ctx, n) != nil {
			<-ctx.Done() // its deadline is too early for this wait
			return ctx.Err()
		}
		read <- buf[:n]
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
