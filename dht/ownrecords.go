package dht

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"
)

const (
	gatherDelay   = time.Second      // blobs that are added within this time share their messages
	withdrawDelay = 30 * time.Second // the same for blobs that are gone
)

// ownRecords knows which blobs this node announces, and queues the changes that the servers have
// yet to hear of.
type ownRecords struct {
	zone string

	mu      sync.Mutex                  // guards the fields below
	blobs   map[digest.Digest]bool      // true once the records are placed
	placed  int                         // how many are true
	parts   map[digest.Digest]time.Time // partial blobs, and when their record ends
	changed map[digest.Digest]struct{}
	due     time.Time // when to send the changes, if there are any
}

func newOwnRecords(zone string) *ownRecords {
	return &ownRecords{
		zone: zone, blobs: make(map[digest.Digest]bool), parts: make(map[digest.Digest]time.Time),
		changed: make(map[digest.Digest]struct{}),
	}
}

// add adds a blob, unless it is known. wait returns how long the change may stay in the queue.
func (o *ownRecords) add(blob digest.Digest, wait func() time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, known := o.blobs[blob]; known {
		return
	}
	o.blobs[blob] = false
	if len(o.changed) > 0 && time.Until(o.due) <= gatherDelay {
		o.queue(blob, gatherDelay) // calling wait takes long in a large zone, and would change nothing
		return
	}
	o.queue(blob, wait())
}

// addPart adds a partial blob for some time.
func (o *ownRecords) addPart(blob digest.Digest, ttl time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, known := o.parts[blob]; !known {
		o.queue(blob, gatherDelay)
	}
	o.parts[blob] = time.Now().Add(ttl)
}

func (o *ownRecords) withdraw(blob digest.Digest) {
	o.mu.Lock()
	defer o.mu.Unlock()
	placed, known := o.blobs[blob]
	if _, part := o.parts[blob]; !known && !part {
		return
	}
	if placed {
		o.placed--
	}
	delete(o.blobs, blob)
	delete(o.parts, blob)
	o.queue(blob, withdrawDelay)
}

// queue notes that the records of a blob have changed, and are to be sent after at most wait. mu is
// held.
func (o *ownRecords) queue(blob digest.Digest, wait time.Duration) {
	if at := time.Now().Add(wait); len(o.changed) == 0 || at.Before(o.due) {
		o.due = at
	}
	o.changed[blob] = struct{}{}
}

// changesDue ends the records of partial blobs whose time is over, and reports whether it is time
// to send the changes.
func (o *ownRecords) changesDue(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for blob, until := range o.parts {
		if now.After(until) {
			delete(o.parts, blob)
			o.queue(blob, 0)
		}
	}
	return len(o.changed) > 0 && !now.Before(o.due)
}

// takeChanges empties the queue, and returns the records to add and to remove, sorted by position.
func (o *ownRecords) takeChanges() (add, remove []record) {
	var whole, partial, gone []digest.Digest
	o.mu.Lock()
	for blob := range o.changed {
		if _, ok := o.blobs[blob]; ok {
			whole = append(whole, blob)
		} else if _, ok := o.parts[blob]; ok {
			partial = append(partial, blob)
		} else {
			gone = append(gone, blob)
		}
	}
	o.changed = make(map[digest.Digest]struct{})
	o.mu.Unlock()
	return o.records(whole, partial), o.records(gone, nil)
}

// takeAll empties the queue, and returns all records, sorted by position.
func (o *ownRecords) takeAll() []record {
	o.mu.Lock()
	o.changed = make(map[digest.Digest]struct{})
	o.mu.Unlock()
	return o.all()
}

// all returns all records, sorted by position.
func (o *ownRecords) all() []record {
	o.mu.Lock()
	whole := slices.AppendSeq(make([]digest.Digest, 0, len(o.blobs)), maps.Keys(o.blobs))
	partial := slices.DeleteFunc(slices.Collect(maps.Keys(o.parts)), func(blob digest.Digest) bool {
		_, complete := o.blobs[blob]
		return complete
	})
	o.mu.Unlock()
	return o.records(whole, partial)
}

// records returns the records of complete and partial blobs, sorted by position.
func (o *ownRecords) records(whole, partial []digest.Digest) []record {
	out := make([]record, 0, 2*len(whole)+len(partial))
	for _, blob := range whole {
		out = append(out, zoneRecord(o.zone, blob), globalRecord(blob))
	}
	for _, blob := range partial {
		out = append(out, zoneRecord(o.zone, blob))
	}
	sortRecords(out)
	return out
}

// markPlaced notes that servers have these records.
func (o *ownRecords) markPlaced(records []record) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range records {
		if placed, known := o.blobs[r.blob]; known && !placed {
			o.blobs[r.blob] = true
			o.placed++
		}
	}
}

// countRecords returns how many records of complete blobs are placed, and how many are not yet.
func (o *ownRecords) countRecords() (placed, left int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return 2 * o.placed, 2 * (len(o.blobs) - o.placed)
}
