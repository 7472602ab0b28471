package exchange

import (
	"slices"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// A node cannot check a range, but its client can, and tries again if the bytes are wrong. A lazy
// puller checks each small range, and repeats it at once. A download is checked at the end of the
// blob, and is then repeated in ranges of any length. reread.go serves such retries.

const (
	maxRangeLogs = 1024             // blobs that have a rangeLog
	retryTime    = 10 * time.Minute // after a longer pause, a repeated range is no retry
	maxLazyRead  = 8 << 20          // a range of so many bytes is part of a download
	lazyReads    = 4                // a lazy puller repeats one of so many latest ranges
	maxRuns      = 256              // of a byteSet
	rereadPause  = 30 * time.Second // retries come from the disk after the origin has failed one
)

// rangeLog remembers which unverified bytes of a blob local clients have got. It is dropped with
// the blob's pieces.
type rangeLog struct {
	mu          sync.Mutex // guards the fields below
	delivered   byteSet
	deliveredAt time.Time
	latest      []byteRun // complete lazy reads, the newest first
	confirmed   byteSet   // by a second response of the origin, or by a verified copy
	failedAt    time.Time
}

// noteDelivered notes that a client has got the bytes of its range before offset upTo.
func (l *rangeLog) noteDelivered(r byteRun, upTo int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delivered.add(byteRun{r.off, upTo})
	l.deliveredAt = time.Now()
	if upTo == r.end && r.end-r.off < maxLazyRead {
		l.latest = slices.Insert(l.latest[:min(len(l.latest), lazyReads-1)], 0, r)
	}
}

func (l *rangeLog) noteConfirmed(r byteRun) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.confirmed.add(r)
}

func (l *rangeLog) noteFailure() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failedAt = time.Now()
}

// retriedFrom returns the offset from which a range has to be read from the origin again, or the
// end of the range if it is no retry. size is that of the blob.
func (l *rangeLog) retriedFrom(r byteRun, size int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.deliveredAt) > retryTime {
		l.delivered, l.latest = nil, nil
	}
	from := r.end
	download := l.delivered.runStart(size)
	switch {
	case time.Since(l.failedAt) < rereadPause:
	case slices.Contains(l.latest, r):
		from = r.off
	case size-download >= swarm.MinPieceSize: // less is the index that lazy pullers read
		from = max(r.off, download)
	}
	if l.confirmed.runStart(r.end) <= from {
		return r.end
	}
	return from
}

// byteRun is the bytes of a blob from off up to end.
type byteRun struct{ off, end int64 }

// byteSet is runs that do not touch each other. Beyond maxRuns it forgets the oldest.
type byteSet []byteRun

func (s *byteSet) add(r byteRun) {
	apart := (*s)[:0]
	for _, old := range *s {
		if old.end < r.off || r.end < old.off {
			apart = append(apart, old)
		} else {
			r = byteRun{min(r.off, old.off), max(r.end, old.end)}
		}
	}
	*s = append(apart[max(len(apart)+1-maxRuns, 0):], r)
}

// runStart returns the lowest offset from which the set has all bytes up to end.
func (s byteSet) runStart(end int64) int64 {
	for _, r := range s {
		if r.off < end && end <= r.end {
			return r.off
		}
	}
	return end
}
