package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"github.com/meshd-project/meshd/exchange/store/sha256x2"
)

var log = logging.Logger("meshd/store")

// Store is a directory of blobs. It is safe for concurrent use.
type Store struct {
	cfg      Config
	disk     disk
	paths    paths
	now      func() time.Time
	openedAt time.Time
	lock     io.Closer
	external *contentDir // Config.ExternalDir; nil: none
	sums     *sumCache
	// hashing limits how many goroutines hash at once, over all blobs.
	hashing    chan struct{}
	rehashed   atomic.Int64        // see Rehashed
	writingOut *semaphore.Weighted // bytes of maxWritingOut
	committed  chan struct{}       // signals a new blob to runBorrowing
	// syncFailed is set when a sync in Run fails, and cleared when a sync in Commit succeeds.
	// Nothing is postponed while it is set, so that callers get the errors of a broken disk.
	syncFailed  atomic.Bool
	spoolClaims atomic.Int64 // bytes of the spools of NewSpoolForClient
	pinsDue     atomic.Bool  // Run has to call copyPinned

	// beginning is held during Begin and Put, so that Put finds a blob's Partial either open or
	// not begun. Taken before all other locks.
	beginning nameLocks
	// roomMu is held from the check of the free space until disk blocks are reserved for the new
	// blob, so that the same space is not given out twice. Taken before mu.
	roomMu  sync.Mutex
	exceeds atomic.Bool // the last shrink left the store over its limits, and that has been logged
	// pinsMu is held while the pins change, in memory and on disk. Taken before mu.
	pinsMu sync.Mutex
	// adopting lets calls of Adopt for the same blob share the hashing.
	adopting singleflight.Group
	// damageMu lets one retireDamaged or recheckPartial run at a time, because several readers of a
	// blob may find the damage at once. Taken before mu.
	damageMu sync.Mutex
	// indexMu lets one saveIndex run at a time. Taken before mu.
	indexMu sync.Mutex
	index   indexFile // guarded by indexMu
	uses    useLog
	// migration is set up by Open.
	migration migration
	// ops counts the calls that Close waits for. startOp adds to it under mu while closed is
	// false.
	ops sync.WaitGroup

	mu          sync.Mutex
	closed      bool
	entries     map[digest.Digest]*entry
	names       map[digest.Digest]digest.Digest // of the entries, by their ids
	bytes       int64                           // sum of the entries' room, without external ones
	classBytes  [classes]int64                  // the same for each class
	unallocated int64                           // sum of entry.unallocated over all entries
	byUse       useQueue
	copying     nameCounts          // calls of ExpectCopy
	held        nameCounts          // Holds
	forClients  map[*entry]struct{} // see clientBytes
	leftovers   leftovers
	unsynced    unsyncedSet
	borrowed    map[*entry]*os.File // see borrow.go; a change needs entry.load too
	evictions   Evictions
	trashSeq    uint64
	pins        pinSet
	scrubs      scrubber
	onEvict     []func(digest.Digest)
}

// Open opens a store, creating its directory if it is missing, and locks the directory for this
// process. ErrLocked if another process holds the lock. Open removes what a crash left
// half-done and evicts blobs until the store fits its capacity. It reads every journal, and the
// header of the sidecars of blobs that are not in the index file. It hashes only small blobs whose
// sidecar is missing or unreadable. If the disk is full or read-only, Open works without the
// directories and the lock file that it cannot make; the first blob that fits creates the directories.
func Open(cfg Config) (*Store, error) { return open(cfg, osDisk{}) }

func open(cfg Config, d disk) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := sha256x2.Check(); err != nil {
		log.Warnw("SHA-256 self-test failed, hashing in a slower way", "err", err)
	}
	s := &Store{
		cfg: cfg.withDefaults(), disk: d, paths: paths{cfg.Dir}, now: time.Now,
		sums:    newSumCache(maxSumBytes),
		hashing: make(chan struct{}, runtime.GOMAXPROCS(0)),
		entries: make(map[digest.Digest]*entry), names: make(map[digest.Digest]digest.Digest), openedAt: time.Now(),
		uses:      useLog{path: paths{cfg.Dir}.uses()},
		leftovers: leftovers{entries: make(map[digest.Digest]*entry)},
		unsynced:  unsyncedSet{entries: make(map[*entry]int64)},
		copying:   make(nameCounts), held: make(nameCounts), forClients: make(map[*entry]struct{}),
		borrowed:   make(map[*entry]*os.File),
		writingOut: semaphore.NewWeighted(maxWritingOut), committed: make(chan struct{}, 1),
		scrubs: scrubber{pauseChanged: make(chan struct{})},
	}
	dirsErr := s.makeDirs()
	if dirsErr != nil && !isNoSpace(dirsErr) {
		return nil, fmt.Errorf("store: open: %w", dirsErr)
	}
	if cfg.ExternalDir != "" {
		external, err := openContentDir(cfg.ExternalDir)
		if err != nil {
			return nil, fmt.Errorf("store: %w", err)
		}
		s.external = external
	}
	lock, err := lockDir(s.paths.lock())
	if isNoSpace(err) || errors.Is(err, syscall.EROFS) || dirsErr != nil && errors.Is(err, fs.ErrNotExist) {
		log.Warnw("cannot write to the disk: opening the store without a lock", "dir", cfg.Dir, "err", err)
		lock, err = io.NopCloser(nil), nil
	}
	if err != nil {
		return nil, fmt.Errorf("store: open %s: %w", cfg.Dir, err)
	}
	s.lock = lock
	if err := s.recover(); err != nil {
		_ = lock.Close()
		return nil, fmt.Errorf("store: open %s: %w", cfg.Dir, err)
	}
	return s, nil
}

func (s *Store) makeDirs() error {
	for _, dir := range s.paths.dirs() {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	return nil
}

// restoreDirs creates the directories again if somebody deleted the cache while the store is
// open. Without them the store would refuse every blob until the next Open.
func (s *Store) restoreDirs(d digest.Digest) error {
	for _, dir := range []string{s.paths.partials(d.Algorithm()), s.paths.blobs(d.Algorithm()), s.paths.trash()} {
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			log.Warnw("store directory is missing, creating it", "dir", dir)
			return s.makeDirs()
		}
	}
	return nil
}

// Close closes the store: it waits for calls in progress, closes open Partials like their Close
// does, and releases the directory. Open Blobs stay readable. Later calls return ErrClosed; a
// second Close does nothing.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	s.mu.Unlock()
	s.ops.Wait()
	var open []*Partial
	s.mu.Lock()
	for _, e := range s.entries {
		if e.partial != nil {
			open = append(open, e.partial)
		}
	}
	s.mu.Unlock()
	for _, p := range open {
		if err := p.Close(); err != nil {
			log.Warnw("closing partial blob failed", "blob", p.Digest(), "err", err)
		}
	}
	for _, e := range s.listBorrowed() {
		s.giveBack(e)
	}
	s.saveIndex(anyChange)
	return s.lock.Close()
}

// startOp registers a call that Close waits for. The caller ends it with s.ops.Done.
func (s *Store) startOp() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	s.ops.Add(1)
	return nil
}
