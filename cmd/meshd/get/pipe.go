package get

import (
	"errors"
	"hash/maphash"
	"io"
)

// pipe is a sink that cannot discard what was written. If the download starts over, the pipe
// compares the bytes that come again with those that it has written, and then goes on.
type pipe struct {
	w   io.Writer
	off int64
	tag string

	sent    int64        // bytes that w has got
	written maphash.Hash // of those bytes
	again   maphash.Hash // of those that have come again
}

func errPipeChanged() error {
	return &Error{Code: ExitChanged, Err: errors.New("the file has changed after a part of it was written to the output")}
}

func (p *pipe) Write(b []byte) (int, error) {
	known := int(min(p.sent-p.off, int64(len(b))))
	if known > 0 {
		_, _ = p.again.Write(b[:known])
		p.off += int64(known)
		if p.off == p.sent && p.again.Sum64() != p.written.Sum64() {
			return 0, errPipeChanged()
		}
	}
	n, err := p.w.Write(b[known:])
	_, _ = p.written.Write(b[known:][:n])
	p.off += int64(n)
	p.sent += int64(n)
	if err != nil {
		err = &Error{Code: ExitDisk, Err: err}
	}
	return known + n, err
}

func (p *pipe) position() (int64, string) { return p.off, p.tag }

func (p *pipe) restart(tag string) error {
	p.off = 0
	p.tag = tag
	p.again.SetSeed(p.written.Seed())
	return nil
}
