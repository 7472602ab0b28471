package exchange

import (
	"io"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

const (
	// maxPortion is the most bytes that a read from an origin waits for. It is the size of the
	// smallest block.
	maxPortion = swarm.MinPieceSize / wire.BlocksPerPiece
	// portionWait is how long a read waits for them. It then takes what has arrived, so that a very
	// slow origin is still seen to make progress.
	portionWait = swarm.ProgressInterval / 2
	// heldByTLS is an upper bound for the size of an incomplete TLS record. Its bytes have left the
	// socket, but cannot be read yet.
	heldByTLS = 17 << 10
)

// portions reads a slow response of an origin in portions of up to maxPortion bytes. It keeps the
// kernel from waking the reader for each packet, which would cost more than all the work on the
// bytes.
type portions struct {
	io.Reader
	setWakeSize func(bytes int) // of the response's socket
	expected    int64           // bytes that are certain to come; 0 or less: any byte wakes the reader
}

// expect says that n more bytes will come, and slowly. Reads never wait for bytes beyond them.
func (r *portions) expect(n int64) { r.expected = n }

func (r *portions) Read(p []byte) (int, error) {
	if size := min(int64(len(p)), maxPortion, r.expected-heldByTLS); size > 1 {
		wakeAtOnce := func() { r.setWakeSize(1) }
		r.setWakeSize(int(size))
		defer wakeAtOnce()
		defer time.AfterFunc(portionWait, wakeAtOnce).Stop()
	}
	n, err := r.Reader.Read(p)
	r.expected -= int64(n)
	return n, err
}
