package exchange

import (
	"fmt"
	"io"

	"github.com/meshd-project/meshd/exchange/store"
)

// sendfile gives the socket the pages of the file, not a copy. Until the client has read them, a
// write to the file changes what the client gets. So the end of a range is copied, and the last
// byte is sent only after BlobFile.Confirm.

const (
	// sendSize is how many bytes go to sendfile at a time, so that a writer that watches the progress is
	// called often.
	sendSize = 1 << 20
	// copiedTail is how many bytes at the end of a range are copied. That is more than sockets usually
	// hold, so the client has read the pages before them when the last one is written.
	copiedTail = 16 << 20
)

// sendFile writes the rest of a range of a stored blob to w. The rest is longer than copiedTail.
func (r *Reader) sendFile(w io.Writer) error {
	f, err := r.blob.OpenFile()
	if err != nil {
		return err
	}
	defer f.Close()
	from := r.off
	err = r.sendPages(w, f, r.end-copiedTail)
	sent := r.off - from
	if err == nil {
		err = r.copyTo(w, r.end-1)
	}
	// Also after an error: the caller may finish the range from another source.
	if changed := f.Confirm(from, sent); changed != nil && sent > 0 {
		r.receipt.spoiled = fmt.Errorf("%w: %w", ErrRestarted, changed)
		return r.receipt.spoiled
	}
	if err != nil {
		return err
	}
	return r.copyTo(w, r.end)
}

// sendPages checks the bytes before offset end and passes them to w as parts of the file.
func (r *Reader) sendPages(w io.Writer, f *store.BlobFile, end int64) error {
	if _, err := f.Seek(r.off, io.SeekStart); err != nil {
		return err
	}
	for r.off < end {
		if isClosed(r.closed) {
			return ErrReaderClosed
		}
		n := min(sendSize, end-r.off)
		if err := r.blob.Check(r.off, n); err != nil {
			return err
		}
		if err := r.advance(io.CopyN(w, f.File, n)); err != nil {
			return err
		}
	}
	return nil
}
