package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"
)

// state is what may be done with an entry.
type state uint8

const (
	stateBusy      state = iota // one call has exclusive use of the entry and its files
	stateOpen                   // a Partial is open
	stateResumable              // files in partial/, no open Partial; Begin resumes them
	stateComplete               // a file in blobs/ or in the external directory
)

// entry is the store's record of one blob, complete or not.
type entry struct {
	digest      digest.Digest
	unconfirmed atomic.Bool // Open found it unsynced, and its bytes have not been checked since
	retired     atomic.Bool // it was found damaged, and a new pull may write to its file

	// Guarded by Store.mu.
	layout      pieceLayout
	mediaType   string
	state       state
	class       class
	forClient   bool      // its last Begin was BeginForClient
	public      bool      // see MarkPublic
	external    bool      // the data is a file in Config.ExternalDir and takes no room here
	inIndex     bool      // the index file describes the entry as it is
	refs        int       // open Blobs
	partial     *Partial  // the open Partial, if any; it stays set after Commit, until Close
	used        time.Time // last use, for eviction
	stamped     time.Time // the last use that the sidecar's mtime records
	scrubbed    time.Time // end of the last full check; zero: not known
	completed   time.Time // when it became complete; zero: before Open
	journaled   journaled // the pieces of a partial, as of its last Close
	spared      int64     // bytes of a partial that take no room in the cache
	unallocated int64     // bytes without disk blocks, if the file system could not reserve them

	// Guarded by load, which is held while checks is read from disk or computed, and while the
	// data file is opened or replaced by another one. Taken before Store.mu.
	load   sync.Mutex
	checks *pieceChecks // nil until the first Get, and after forgetChecks
	// rejected is the mtime of the external file that has failed verifyExternal.
	rejected time.Time
}

// content returns the digest that the bytes must have.
func (e *entry) content() digest.Digest {
	d, _ := Content(e.digest)
	return d
}

// room returns how many bytes of Config.Capacity the entry takes, unless it is external. Store.mu
// must be held.
func (e *entry) room() int64 { return e.layout.size - e.spared }

// idle reports whether nobody uses the entry, so that it may be deleted. Store.mu must be held.
func (e *entry) idle() bool {
	return e.refs == 0 && e.partial == nil && (e.state == stateResumable || e.state == stateComplete)
}
