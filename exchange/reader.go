package exchange

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
)

const (
	// sendSize is how many bytes WriteTo passes on at a time, so that a writer that watches the
	// progress is called often.
	sendSize = 1 << 20

	chunkSize = pace.MaxChunk

	// maxDoubted is the size, in bytes, up to which a blob that has failed its digest check once
	// is held back until all of it is proven. A client would not wait for a larger one.
	maxDoubted = 64 << 20
)

// errMoved says that the pull's file is being replaced, and that the caller has to look again.
var errMoved = errors.New("file is being replaced")

// Reader reads a range of a blob, waiting for bytes that are on their way. It returns the last byte of
// the range only when all of its bytes are checked. Only one goroutine may read, but any goroutine may
// call Close.
type Reader struct {
	x    *Exchange
	pull *pull       // nil: the blob was complete at Open
	blob *store.Blob // the complete blob
	size int64       // of the blob
	part bool        // the client wants a part: see Want

	start, off, end int64
	ready           int64       // bytes before this offset may be read
	keeper          pieceKeeper // of the pull, when ready was set
	commit          commitState // of the pull, at the last update
	pieceSize       int64
	restarts        int   // pull.restarts when the first bytes were delivered
	delivered       bool  // the client has got some bytes
	proof           proof // of the bytes delivered, if the keeper needs one
	receipt         receipt

	id      uint64 // the number by which the core knows this reader
	toldOff int64  // the last offset that was posted to the core

	arriving *arrival // the piece at the offset, if only some of its blocks are here
	blocks   []byte   // holds bytes of such blocks while they are sent

	delivery   *Delivery // gets the reports of the reader
	prefetched *pieces   // as in Handle
	reported   int64     // bytes before this offset were reported
	waits      []pieceWait

	fileMu sync.Mutex
	file   *os.File // nil until it is needed, and after Close

	closeOnce sync.Once
	closed    chan struct{}
}

// isWhole reports whether the reader's range is the whole blob.
func (r *Reader) isWhole() bool { return r.end-r.start == r.size }

// register gives a new reader its number and tells the core of it.
func (r *Reader) register() {
	r.id, r.toldOff = r.pull.users.addReader(), r.off
	r.x.post(swarm.Reading{Digest: r.pull.digest, Reader: r.id, Off: r.off, End: r.end})
}

// Read waits for bytes and returns what is there, up to len(p).
func (r *Reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, src, err := r.next(int64(len(p)))
	if err != nil {
		r.report()
		return 0, err
	}
	m, err := src.Read(p[:n])
	return m, r.advance(int64(m), err)
}

// WriteTo writes the rest of the range to w as it comes. Sockets, and an http.ResponseWriter on
// top of one, get it by sendfile. After an error the range is not complete, and the caller has to
// make sure that the client notices.
func (r *Reader) WriteTo(w io.Writer) (written int64, err error) {
	defer r.report()
	for {
		n, src, err := r.next(sendSize)
		if err == io.EOF {
			return written, nil
		}
		if err != nil {
			return written, err
		}
		m, err := io.CopyN(w, src, n)
		written += m
		if err = r.advance(m, err); err != nil {
			return written, err
		}
	}
}

// next waits until at least one byte at the offset may be read. It returns how many bytes may be
// read, at most limit, and where to read them: the file, positioned at the offset, or a reader of
// memory. At the end of the range it returns io.EOF.
func (r *Reader) next(limit int64) (int64, io.Reader, error) {
	if isClosed(r.closed) {
		return 0, nil, ErrReaderClosed
	}
	if r.off >= r.end {
		return 0, nil, io.EOF
	}
	for {
		if err := r.await(); err != nil {
			return 0, nil, err
		}
		n, src, err := r.source(min(limit, r.ready-r.off))
		if err != errMoved {
			return n, src, err
		}
	}
}

// source returns up to n bytes at the offset, which may be read. It returns errMoved if they are
// gone, and the reader has to wait for them again.
func (r *Reader) source(n int64) (int64, io.Reader, error) {
	if r.pull == nil {
		if err := r.blob.Check(r.off, n); err != nil {
			return 0, nil, err
		}
		f, err := r.openFile()
		return n, f, err
	}
	if r.off/r.pieceSize != r.toldOff/r.pieceSize {
		r.tellOffset(false)
	}
	return r.keeper.read(r, n)
}

func (p onDisk) read(r *Reader, n int64) (int64, io.Reader, error) {
	var err error
	switch {
	case r.arriving != nil:
		return r.nextArriving(n)
	case r.commit == committed:
		err = p.checkComplete(r.off, n)
	case r.commit == committing:
		n, err = r.beforeCommit(n)
	}
	if err != nil {
		return 0, nil, err
	}
	r.receipt.fileEnd = r.off + n
	f, err := r.openFile()
	if err == errMoved { // the exchange stops before the blob is durable
		err = ErrClosed
	}
	return n, f, err
}

// advance moves the offset by the n bytes that were read. err is the error of that read; advance
// returns what the client gets instead: ErrReaderClosed if the reader was closed, and
// io.ErrUnexpectedEOF for io.EOF.
func (r *Reader) advance(n int64, err error) error {
	r.off += n
	if n > 0 {
		r.delivered = true
		r.x.counters.clients.Add(n)
		if r.pull == nil && r.prefetched == nil {
			r.x.counters.in.disk.Add(n)
		}
	}
	if err != nil && isClosed(r.closed) {
		return ErrReaderClosed
	}
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// await waits until the byte at the offset may be read.
func (r *Reader) await() error {
	if r.pull == nil {
		r.ready = r.end
		return nil
	}
	var blocked time.Time
	for {
		changed, block, held, err := r.update()
		if r.commit == commitFailed && r.receipt.fileEnd > 0 {
			err = cmp.Or(r.recheckFile(), err)
		}
		if changed == nil || err != nil {
			if !blocked.IsZero() {
				r.waited(time.Since(blocked))
			}
			return err
		}
		if blocked.IsZero() {
			blocked = time.Now()
		}
		r.tellOffset(true)
		var shown <-chan time.Time
		if held > 0 {
			shown = time.After(held)
		}
		select {
		case <-changed:
		case <-block:
		case <-shown:
		case <-r.closed:
			return ErrReaderClosed
		}
	}
}

// update sets ready from the pull's state. changed is nil if the byte at the offset may be read.
// Else changed is closed when the pull changes. If the piece at the offset is arriving, block is
// closed when its next block is here, or held is for how long its blocks are held back.
func (r *Reader) update() (changed, block <-chan struct{}, held time.Duration, err error) {
	p := r.pull
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.commit = p.disk.commit; p.phase == failed {
		return nil, nil, 0, p.err
	}
	if p.pieces.size != r.size {
		return nil, nil, 0, fmt.Errorf("read %s: %d bytes, now %d: %w", p.digest, r.size, p.pieces.size, ErrSize)
	}
	if p.restarts != r.restarts || r.receipt.arrival != nil && r.receipt.arrival.dropped {
		if r.delivered {
			return nil, nil, 0, fmt.Errorf("read %s: %w", p.digest, ErrRestarted)
		}
		r.restarts, r.proof, r.receipt = p.restarts, proof{}, receipt{}
		r.closeFile() // it may have been replaced
	}
	r.keeper, r.pieceSize = p.keeper, p.pieces.layout.PieceSize
	r.ready, r.arriving = p.keeper.readable(r.off, r.end, r.part)
	if r.receipt.addPieces(p, r.start, r.ready); r.ready > r.off {
		return nil, nil, 0, nil
	}
	if r.arriving != nil {
		if held = r.arriving.held(); held == 0 {
			block = r.arriving.watch()
		}
	}
	return p.changed, block, held, nil
}

// readable returns how far a local reader at offset off may read (ready). The last piece is held
// back until the whole blob is verified. The reader of a part gets the last piece earlier, as long
// as other pieces are missing. If the blob has failed its digest check before, all of it is held
// back (see maxDoubted): delivered bytes cannot be taken back, and a client that tries again
// should succeed. If the piece at off is still arriving, readable also returns its arrival. The
// caller holds p.mu.
func (p onDisk) readable(off, end int64, part bool) (ready int64, arriving *arrival) {
	l, have := p.pieces.layout, p.pieces.have
	last := swarm.PieceIndex(l.Pieces() - 1)
	switch {
	case p.phase == verified:
		return end, nil
	case p.phase != filling, p.disk.commit == commitFailed, p.doubted && !part && p.pieces.size <= maxDoubted:
		return off, nil
	case part && p.pieces.count < l.Pieces():
		last++
	}
	ready = off
	// A few pieces ahead are enough: the reader looks again.
	for i := l.Piece(off); ready < end && i < last && have.Has(i) && ready < off+4*l.PieceSize; i++ {
		start, n := l.Span(i)
		ready = start + n
	}
	if i := l.Piece(off); ready == off && i < last {
		if arriving = p.arrivals[i]; arriving != nil {
			ready = max(off, arriving.readable(end))
		}
	}
	return min(ready, end), arriving
}

// nextArriving is source for a piece that is still arriving. It returns a copy of the bytes,
// because the file is overwritten if the blocks prove false. If that has just happened, it returns
// errMoved.
func (r *Reader) nextArriving(n int64) (int64, io.Reader, error) {
	if r.blocks == nil {
		r.blocks = make([]byte, min(r.arriving.block, chunkSize))
	}
	b := r.blocks[:min(n, int64(len(r.blocks)))]
	if _, err := r.arriving.ReadAt(b, r.off); errors.Is(err, errDropped) {
		return 0, nil, errMoved
	} else if err != nil {
		return 0, nil, err
	}
	r.receipt.addBlocks(r.arriving, r.off, b)
	r.receipt.fileEnd = r.off + int64(len(b))
	return int64(len(b)), bytes.NewReader(b), nil
}

// tellOffset tells the core where the reader is, if it has come to another piece. If the core's
// inbox is full, a blocked reader waits for room. Any other reader goes on, and tells the core later.
func (r *Reader) tellOffset(blocked bool) {
	if r.off/r.pieceSize == r.toldOff/r.pieceSize && r.delivered {
		return
	}
	ev := swarm.Reading{Digest: r.pull.digest, Reader: r.id, Off: r.off, End: r.end}
	if blocked {
		r.x.post(ev)
	} else if !r.x.tryPost(ev) {
		return
	}
	r.toldOff = r.off
}

// openFile returns the reader's own file, positioned at the offset.
func (r *Reader) openFile() (f *os.File, err error) {
	r.fileMu.Lock()
	defer r.fileMu.Unlock()
	if isClosed(r.closed) {
		return nil, ErrReaderClosed
	}
	if r.file == nil {
		if r.blob != nil {
			f, err = r.blob.OpenFile()
		} else {
			f, err = r.pull.openFile()
		}
		if err != nil {
			return nil, err
		}
		r.file = f
	}
	_, err = r.file.Seek(r.off, io.SeekStart)
	return r.file, err
}

func (r *Reader) closeFile() {
	r.fileMu.Lock()
	defer r.fileMu.Unlock()
	if r.file != nil {
		_ = r.file.Close()
		r.file = nil
	}
}

// Close ends the reader, and a Read or WriteTo that is blocked in it. The fetch goes on for other
// readers.
func (r *Reader) Close() error {
	r.closeOnce.Do(func() {
		close(r.closed)
		r.closeFile()
		if r.pull != nil {
			r.pull.users.removeReader()
			r.x.post(swarm.ReadClosed{Digest: r.pull.digest, Reader: r.id})
		}
	})
	return nil
}
