package grants

import (
	"sync"
	"time"

	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/mirror/internal/salted"
)

var log = logging.Logger("meshd/mirror")

// Config says where the entries go. With the zero value they stay in memory.
type Config struct {
	Storage Storage
	Key     []byte // a secret of this node that is the same in each run
	Share   bool   // with trusted nodes
	// SlowHash replaces Argon2id, for simulations.
	SlowHash func(secret, salt []byte) Hash
}

// Login is a client's Authorization header for one registry.
type Login struct{ Registry, Auth string }

// account has the entries of one login.
type account struct {
	entries map[Hash]Entry
	newest  time.Time // of all entries
	// proven means that the login has read a private repository, so it is not made up.
	proven bool

	fast Hash // zero while the account is unclaimed
	slow Hash // zero until it is computed in this run
	id   Hash // in the file; zero until the slow hash is known
	user Hash // of the registry and the user's name; zero if the account is from another node

	hashed chan struct{} // nil until the slow hash is begun; closed when that has ended
	// hashDropped means that the store was closed while the slow hash waited for its turn.
	hashDropped bool
	// suspended means that the account is left out of the file, because it may have been refused.
	suspended bool
}

// Store has the accounts of logins. It also has entries about content, which do not depend on the
// login that has asked for it. It is bounded and safe for concurrent use.
type Store struct {
	cfg        Config
	maxAge     time.Duration
	maxEntries int
	fastHasher salted.Hasher
	budgets    budgets
	tasks      sync.WaitGroup
	closed     chan struct{}
	changed    chan struct{} // wakes keepFile

	writing chan struct{} // a lock that guards journal; taken before mu
	journal *journal      // nil without Config.Storage

	mu        sync.Mutex // guards the fields below and all accounts
	content   *account
	byLogin   map[Hash]*account // by the fast hash
	byID      map[Hash]*account
	unclaimed map[*account]struct{}
	// refusedUnhashed has the refused accounts without a slow hash. Other accounts are suspended
	// because of them.
	refusedUnhashed map[*account]struct{}
	size            int // entries, plus accountSize for each account
	unsaved         changes
}

// contentID is the id of Store.content.
var contentID = Hash{1}

// The keys of entries in Store.content that are about no name.
var (
	// lossKey has the last start at which refusals may have been lost.
	lossKey = Hash{1}
	// suspendedKey is only in the file, while Store.refusedUnhashed has an account.
	suspendedKey = Hash{2}
	// dateKey is only in the file. It says when a run whose clock started late has written it.
	dateKey = Hash{3}
)

// Open returns a store with what the last run has saved. It forgets logins about which the registry
// has said nothing for maxAge. It only logs errors, because pulls work without the file.
func Open(cfg Config, maxAge time.Duration, maxEntries int) *Store {
	if cfg.SlowHash == nil {
		cfg.SlowHash = argon2id
	}
	s := &Store{
		cfg: cfg, maxAge: maxAge, maxEntries: maxEntries, fastHasher: salted.New(), budgets: newBudgets(),
		closed: make(chan struct{}), changed: make(chan struct{}, 1), writing: make(chan struct{}, 1),
		byLogin: make(map[Hash]*account), unclaimed: make(map[*account]struct{}), refusedUnhashed: make(map[*account]struct{}),
		content: &account{entries: make(map[Hash]Entry), id: contentID, proven: true},
	}
	s.byID = map[Hash]*account{contentID: s.content}
	if cfg.Storage != nil {
		s.load()
		s.tasks.Go(s.keepFile)
	}
	return s
}

// Close saves what is not saved yet. It waits for slow hashes only for lastHashesTime, and then
// for the one that is being computed. It may be called more than once.
func (s *Store) Close() {
	s.mu.Lock()
	if !s.isClosed() {
		close(s.closed)
		deadline := time.AfterFunc(lastHashesTime, s.budgets.end)
		defer deadline.Stop()
	}
	s.mu.Unlock()
	s.tasks.Wait()
	s.noteDroppedHashes()
	s.checkDates()
	s.save(andSync)
}

func (s *Store) isClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return false
	}
}

// Get returns a login's entry for a name. What earlier runs and other nodes know of the login is
// included only after Claim.
func (s *Store) Get(l Login, name Hash) Entry {
	fast := s.fastHash(l)
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.byLogin[fast]; a != nil {
		return a.entries[name]
	}
	return Entry{}
}

// Put merges a response into a login's entry for a name. Call Sync after a refusal.
func (s *Store) Put(l Login, name Hash, e Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.accountOf(l)
	s.merge(a, name, e)
	s.startHash(a, l, false)
	s.trim()
}

// Prove records that a login is not made up. Made-up ones then cannot crowd it out, and its slow
// hash needs no budget. Call Prove before Put, which begins that hash.
func (s *Store) Prove(l Login) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accountOf(l).proven = true
}

// Content returns the entry for a name that belongs to no login.
func (s *Store) Content(name Hash) Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.content.entries[name]
}

// PutContent is Put for the entries that Content returns.
func (s *Store) PutContent(name Hash, e Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.merge(s.content, name, e)
	s.trim()
}

// The callers of the methods below hold s.mu.

// accountOf returns the account of a login, which is empty at first.
func (s *Store) accountOf(l Login) *account {
	fast := s.fastHash(l)
	if s.byLogin[fast] == nil {
		s.byLogin[fast] = &account{entries: make(map[Hash]Entry), fast: fast, user: s.userHash(l)}
		s.size += accountSize
	}
	return s.byLogin[fast]
}

// accountWithID returns the account with an id, which is empty and unclaimed at first.
func (s *Store) accountWithID(id Hash) *account {
	if s.byID[id] == nil {
		s.byID[id] = &account{entries: make(map[Hash]Entry), id: id}
		s.unclaimed[s.byID[id]] = struct{}{}
		s.size += accountSize
	}
	return s.byID[id]
}

func (s *Store) merge(a *account, name Hash, add Entry) {
	old, known := a.entries[name]
	e := old.merge(add)
	if e == old {
		return
	}
	if !known {
		s.size++
	}
	a.entries[name] = e
	a.newest = later(a.newest, e.newest())
	s.noteChange(a, name, e.refusals() != old.refusals())
}

func (s *Store) remove(a *account) {
	delete(s.byLogin, a.fast)
	delete(s.byID, a.id)
	delete(s.unclaimed, a)
	s.size -= accountSize + len(a.entries)
	a.entries = nil
}

func (a *account) isRemoved() bool { return a.entries == nil }
