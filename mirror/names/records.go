package names

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// Target is what a name stands for.
type Target struct {
	// Digest is that of a manifest, of a stored list of referrers, or of a model's list of files.
	Digest  digest.Digest `json:"digest,omitempty"`
	Commit  string        `json:"commit,omitempty"`  // of a model
	Missing bool          `json:"missing,omitempty"` // there are no referrers: readers get a 404
}

// Version returns a hash that identifies the target without revealing its digest or commit.
func (t Target) Version() Hash {
	return hashOf("version", cmp.Or(t.Commit, t.Digest.String()))
}

// Resolution is one version of a name, such as the image that a tag names. It has the times of the
// registry's last responses about that version, to any credentials.
type Resolution struct {
	Target             // empty if this node may not know it
	Version  Hash      `json:"version,omitzero"` // of the Target
	At       time.Time `json:"at,omitzero"`      // when the registry last named this version
	PublicAt time.Time `json:"public,omitzero"`  // when it last allowed this version to anonymous clients
	LostAt   time.Time `json:"lost,omitzero"`    // when it was found deleted or, with vouch, blocked
	// Narrow means that the client accepted no index, so the registry may have chosen a platform
	// for it.
	Narrow bool `json:"narrow,omitempty"`
}

// NewResolution returns the version that a response has named. at is when the request was sent.
func NewResolution(t Target, at time.Time, public bool) Resolution {
	m := Resolution{Target: t, Version: t.Version(), At: at}
	if public {
		m.PublicAt = at
	}
	return m
}

// merge combines two responses about a name. If they name different versions, the newer one wins.
func (m Resolution) merge(other Resolution) Resolution {
	if other.Version != m.Version {
		if other.At.After(m.At) || m.Version == (Hash{}) {
			return other
		}
		return m
	}
	m.Target = Target{cmp.Or(m.Digest, other.Digest), cmp.Or(m.Commit, other.Commit), m.Missing || other.Missing}
	m.At = later(m.At, other.At)
	m.PublicAt = later(m.PublicAt, other.PublicAt)
	m.LostAt = later(m.LostAt, other.LostAt)
	m.Narrow = m.Narrow && other.Narrow
	return m
}

func (m Resolution) isSameVersion(other Resolution) bool { return m.Version == other.Version }

func (m Resolution) isLost() bool { return m.LostAt.After(m.At) }

// Record is what this node knows about a name. For a tag, its Resolution is the version that a client
// has last got.
type Record struct {
	Name Name // empty if an earlier run has saved only the Key of a private name
	Key  Hash
	Resolution
	// Pulled means that a client of this host has got the tag.
	Pulled bool
	// Direct means that anonymous requests of this node have reached the registry for the name. Those
	// for peers count too: a node that gives a tag to others has to be able to check a refusal of it.
	Direct bool
	// Labelled is when a peer said that a public manifest is in this repository. That gives no access.
	Labelled time.Time
	// Migrated is the PublicAt that a manifest had when its record was migrated, see migratePlatform.
	Migrated time.Time

	// Saved sets these for the next run:
	Size     int64 // of a blob in bytes, or -1
	Secret   bool  // it has private names, which other releases and nodes must not read
	Prefixed bool  // clients put the registry in front of the repository's name; see package mirror

	Old *OldRecord // set if Restore has to migrate the record

	latest   Resolution    // the last response in this run, also if no client has got it
	asked    time.Time     // when this run has asked the registry for latest
	accept   Hash          // the Accept header of that request
	platform digest.Digest // the last Narrow response
	pin      Resolution    // the version of the tag that this node has pinned

	toAnonymous Resolution // the hub's last response about the branch to an anonymous request
}

// newest returns the last version that the registry has named, also if no client has got it.
func (rec Record) newest() Resolution { return rec.merge(rec.latest) }

// manifestsPerTag is how many manifests the table has room for with each tag: an index, a platform,
// an attestation, and one of an image from which the tag has moved on.
const manifestsPerTag = 4

// records has the Record of each name. It is bounded and safe for concurrent use.
type records struct {
	mu                     sync.Mutex // guards the fields below
	tags, manifests, blobs *lru.Cache[Hash, Record]
	pinned                 map[Hash]Record // these are in none of the caches
	// byRepository has the names of all records above, by their keys.
	byRepository map[oci.Ref]map[Hash]Name
}

func newRecords(size int) *records {
	t := &records{pinned: make(map[Hash]Record), byRepository: make(map[oci.Ref]map[Hash]Name)}
	t.tags = lrucache.WithEvict(size, t.unindex)
	t.manifests = lrucache.WithEvict(manifestsPerTag*size, t.unindex)
	t.blobs = lrucache.WithEvict(size, t.unindex)
	return t
}

// index adds a record to t.byRepository, unless its name is unknown. The caller holds t.mu.
func (t *records) index(key Hash, rec Record) {
	if rec.Name == (Name{}) {
		return
	}
	ref := rec.Name.Ref
	if t.byRepository[ref] == nil {
		t.byRepository[ref] = make(map[Hash]Name)
	}
	t.byRepository[ref][key] = rec.Name
}

// unindex removes a record from t.byRepository. The caller holds t.mu.
func (t *records) unindex(key Hash, rec Record) {
	ref := rec.Name.Ref
	delete(t.byRepository[ref], key)
	if len(t.byRepository[ref]) == 0 {
		delete(t.byRepository, ref)
	}
}

func (t *records) cacheOf(n Name) *lru.Cache[Hash, Record] {
	switch n.Kind {
	case Manifest:
		return t.manifests
	case Blob:
		return t.blobs
	}
	return t.tags
}

// lookUp returns the record with a key, or an empty one. The caller holds t.mu.
func (t *records) lookUp(n Name, key Hash) Record {
	rec, ok := t.pinned[key]
	if !ok {
		rec, _ = t.cacheOf(n).Get(key)
	}
	rec.Name = cmp.Or(n, rec.Name)
	rec.Key = key
	return rec
}

// get returns the record of a name. What the registry itself has said counts for every runtime.
func (t *records) get(n Name) Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	rec := t.lookUp(n, n.Key())
	if n.Runtime != hostmirrors.NoRuntime {
		plain := t.lookUp(n, n.For(hostmirrors.NoRuntime).Key())
		own := rec
		if plain.newest().At.After(own.newest().At) {
			rec = plain
		}
		rec.Resolution = own.merge(plain.Resolution)
		rec.latest = own.latest.merge(plain.latest)
		rec.pin = own.pin.merge(plain.pin)
	}
	return rec
}

// change edits a record, which is empty at first.
func (t *records) change(n Name, key Hash, edit func(*Record)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	rec := t.lookUp(n, key)
	edit(&rec)
	t.index(key, rec)
	if _, ok := t.pinned[key]; ok {
		t.pinned[key] = rec
	} else {
		t.cacheOf(n).Add(key, rec)
	}
}

// pin keeps the records of exactly these names from being evicted. A tag comes with its pinned version.
func (t *records) pin(names map[Name]Resolution) {
	t.mu.Lock()
	defer t.mu.Unlock()
	pinned := make(map[Hash]Record, len(names))
	for n, version := range names {
		rec := t.lookUp(n, n.Key())
		rec.pin = version
		pinned[rec.Key] = rec
	}
	for key, rec := range pinned {
		t.cacheOf(rec.Name).Remove(key)
		t.index(key, rec)
		delete(t.pinned, key)
	}
	for key, rec := range t.pinned {
		rec.pin = Resolution{}
		t.cacheOf(rec.Name).Add(key, rec)
	}
	t.pinned = pinned
}

// all returns the pinned records, and then the others of each kind, the most recently used first.
func (t *records) all() []Record {
	return slices.DeleteFunc(t.withEmpty(), func(rec Record) bool { return rec.Version == Hash{} })
}

// withEmpty is like all, but includes the tags that no client has got yet.
func (t *records) withEmpty() []Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := slices.Concat(t.blobs.Values(), t.manifests.Values(), t.tags.Values(), slices.Collect(maps.Values(t.pinned)))
	slices.Reverse(all)
	return all
}

// in returns the records of one repository, the newest response first.
func (t *records) in(ref oci.Ref) (found []Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, n := range t.byRepository[ref] {
		rec, ok := t.pinned[key]
		if !ok {
			rec, _ = t.cacheOf(n).Peek(key)
		}
		if rec.Version != (Hash{}) || rec.latest.Commit != "" {
			found = append(found, rec)
		}
	}
	slices.SortFunc(found, func(a, b Record) int { return b.At.Compare(a.At) })
	return found
}

// copyFrom takes in all records of another table, and never evicts them.
func (t *records) copyFrom(other *records) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, rec := range other.withEmpty() {
		t.pinned[rec.Key] = rec
		t.index(rec.Key, rec)
	}
}
