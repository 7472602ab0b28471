package reads

import (
	"context"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/byterange"
)

// A client may read a file in many requests. These limits only save copies: after them, a request
// counts as a later download.
const (
	// maxPause is how long a host may pause between two ranges of one download.
	maxPause = time.Minute
	// probeTime is how long a download counts as running after its client has probed the file.
	probeTime = 2 * time.Second
	// maxRuns limits progress.got.
	maxRuns = 1024
)

// probe is the range by which clients learn the size of a file, before they request its parts.
var probe = byterange.Run{End: 1}

// Wish is what a client asks for.
type Wish struct {
	HeaderOnly bool
	Range      byterange.Run // empty for the whole file
	Resumes    ID            // the read of which the client has a part, or zero
}

// Download is one request for a version of a file, with the read that serves it.
type Download struct {
	Read ID
	Name digest.Digest // of the read's blob
	// Tag is the read that the client is told. If it differs from Wish.Resumes, the client has to
	// start over.
	Tag ID
	// Again says that the version has been read before.
	Again bool
	// NeedsItsRead says that the client resumes a response, and that no other response of the
	// server may finish it.
	NeedsItsRead bool

	table  *Table
	record *record
	ticket ID // stands for the download until it has a read

	request context.Context // the download runs as long as this does, until Open
	open    bool
	endsAt  time.Time // set by Close
}

// progress is how far this host's latest download of a version has come.
type progress struct {
	read     ID
	name     digest.Digest
	again    bool
	inRanges bool          // it has not begun with a request for the whole file
	got      byterange.Set // in complete responses
	active   time.Time
}

// Choose returns the read that serves a request for a version. The download counts as running until
// ctx ends, or from Open until Close.
func (t *Table) Choose(ctx context.Context, version digest.Digest, w Wish) *Download {
	t.findUnnumbered(version)
	d := &Download{table: t, ticket: newID(), request: ctx}
	if !d.begin(keyOf(version), w) {
		c := t.askWitness(ctx, question{Choose: keyOf(version), Ticket: d.ticket, HeaderOnly: w.HeaderOnly})
		d.follow(c, w)
	}
	d.Name = t.Expect(version, d.Read)
	return d
}

// begin adds the download to its record, and reports whether this node can choose the read alone.
func (d *Download) begin(key hashed, w Wish) (chosen bool) {
	t := d.table
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.record(key)
	d.record = r
	r.dropEndedDownloads()
	goesOn := r.goesOn(w)
	if !w.HeaderOnly {
		r.downloads = append(r.downloads, d)
	}
	switch stored := t.stored(r); {
	case stored.Read != 0 && r.Results.confirms(stored):
		d.use(stored.Read, true, w)
	case goesOn:
		d.use(r.latest.read, r.latest.again, w)
	}
	return d.Read != 0
}

// goesOn reports whether a request is the next part of this host's latest download. A host that
// requests bytes again has begun another one.
func (r *record) goesOn(w Wish) bool {
	p := r.latest
	isOpen := slices.ContainsFunc(r.downloads, func(d *Download) bool { return d.open && d.Read == p.read })
	switch {
	case w.Range.IsEmpty(), w.Range == probe:
		return false
	case !isOpen && time.Since(p.active) > maxPause:
		return false
	case w.Resumes != 0: // the rest of a response that broke off would come from another response
		return w.Resumes == p.read && p.inRanges
	}
	return len(p.got.Within(w.Range)) == 0
}

// follow takes the witness's choice, unless the client is better served by a read that it has begun.
func (d *Download) follow(c choice, w Wish) {
	t, r := d.table, d.record
	t.mu.Lock()
	defer t.mu.Unlock()
	t.learn(r, c.Results)
	_, confirmed := r.Results.confirmed(c.Read)
	// The exchange reads repeated bytes of an incomplete read again, which costs less than pieces.
	repeats := !w.Range.IsEmpty() && w.Resumes == 0 && len(r.latest.got.Within(w.Range)) > 0
	switch {
	case confirmed:
		d.use(c.Read, true, w)
	case w.Resumes != 0 && w.Resumes == t.stored(r).Read:
		d.use(w.Resumes, c.Again, w)
	case repeats && r.latest.inRanges && !r.Results.hasEnded(r.latest.read):
		d.use(r.latest.read, r.latest.again, w)
	default:
		d.use(c.Read, c.Again, w)
	}
	d.NeedsItsRead = w.Resumes == d.Read && !confirmed && d.Read == t.stored(r).Read
}

// use sets the download's read. The caller holds the table's lock.
func (d *Download) use(read ID, again bool, w Wish) {
	d.Read = read
	d.Again = again
	d.Tag = read
	if d.record.Results.agree(read, w.Resumes) {
		d.Tag = w.Resumes
	}
}

// hasEnded reports whether the download no longer runs. The caller holds the table's lock.
func (d *Download) hasEnded() bool {
	switch {
	case d.open:
		return false
	case d.endsAt.IsZero():
		return d.request.Err() != nil
	}
	return !time.Now().Before(d.endsAt)
}

// Open notes that the client begins to get the file, or only a part of it. It deletes what an
// earlier download has left of another read, because no download will get those pieces.
func (d *Download) Open(part bool) {
	if left := d.becomeLatest(part); left != "" {
		_ = d.table.cfg.Store.Delete(left) // if it is in use, it is evicted in its turn
	}
}

// becomeLatest opens the download, and returns the name of an incomplete read that it replaces.
func (d *Download) becomeLatest(part bool) (left digest.Digest) {
	d.table.mu.Lock()
	defer d.table.mu.Unlock()
	d.open = true
	p := &d.record.latest
	if p.read != d.Read && p.name != d.record.Name {
		left = p.name
	}
	if p.read != d.Read || !part {
		*p = progress{read: d.Read, name: d.Name, again: d.Again, inRanges: part}
	}
	return left
}

// Close notes that the response has ended. got is what it has delivered, if it was complete.
func (d *Download) Close(got byterange.Run) {
	d.table.mu.Lock()
	defer d.table.mu.Unlock()
	d.open = false
	d.endsAt = time.Now()
	if got == probe {
		d.endsAt = d.endsAt.Add(probeTime)
		got = byterange.Run{}
	}
	if p := &d.record.latest; p.read == d.Read {
		p.active = time.Now()
		p.got.Add(got)
		p.got.Widen(maxRuns)
	}
}
