package hub

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

const (
	maxRevisions = 4096
	maxCommits   = 1024
	maxFiles     = 500_000 // of all commits together
)

// memory has what the hub has said about commits. Their files never change, so responses of all
// kinds add to it. Package names knows which commit a branch is, and who may read it.
type memory struct {
	mu        sync.Mutex
	revisions *lru.Cache[revisionKey, revision]
	commits   *lru.Cache[revisionKey, *commit]
	files     int // in commits
}

// revisionKey names a commit.
type revisionKey struct {
	repository
	name string
}

// revision is the hub's last answer about a commit.
type revision struct {
	told  bool   // the hub was asked for the revision, and has named some or all of its files
	about []byte // its answer without the files; nil if it is not known
	// isPrivate means that the repository is private and not gated, so whoever may read one file
	// may read all.
	isPrivate bool
	// calledPublic is when the hub said that the repository is public, perhaps to a token.
	calledPublic time.Time
}

// commit has the files of a commit that the hub has named.
type commit struct {
	files    map[string]entry
	complete bool   // these are all
	next     string // the first page of the hub's list of all files that has not come yet
}

func newMemory() *memory {
	m := &memory{revisions: lrucache.New[revisionKey, revision](maxRevisions)}
	m.commits, _ = lru.NewWithEvict(maxCommits, func(_ revisionKey, c *commit) { m.files -= len(c.files) }) // fails for a size of 0
	return m
}

// revision returns the hub's last answer about a revision.
func (m *memory) revision(r repository, name string) (revision, bool) {
	return m.revisions.Get(revisionKey{r, name})
}

// add adds files to those of a commit.
func (m *memory) add(r repository, name string, files []entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.addLocked(r, name, files)
}

func (m *memory) addLocked(r repository, name string, files []entry) *commit {
	key := revisionKey{r, name}
	c, ok := m.commits.Get(key)
	if !ok {
		c = &commit{files: make(map[string]entry)}
		m.commits.Add(key, c)
	}
	for _, e := range files {
		old, known := c.files[e.path]
		if !known {
			m.files++
		}
		if !known || !old.proven {
			c.files[e.path] = e
		}
	}
	for m.files > maxFiles && m.commits.Len() > 1 {
		m.commits.RemoveOldest()
	}
	return c
}

// addPage adds a page of the hub's list of all files. The list is complete when each page has come. page
// and next name this page and the one after it; the first one is "".
func (m *memory) addPage(r repository, name, page, next string, last bool, files []entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.addLocked(r, name, files)
	if !c.complete && page == c.next {
		c.next, c.complete = next, last
	}
}

// find returns a file of a commit. absent means that the commit does not have it.
func (m *memory) find(r repository, name, path string) (e entry, known, absent bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c, ok := m.commits.Get(revisionKey{r, name})
	if !ok {
		return entry{}, false, false
	}
	e, known = c.files[path]
	return e, known, !known && c.complete
}

// listed reports whether the hub has sent a list with some or all files of a commit.
func (m *memory) listed(r repository, name string) bool {
	is, _ := m.revision(r, name)
	return is.told || m.complete(r, name)
}

// complete reports whether all files of a commit are known.
func (m *memory) complete(r repository, name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	c, ok := m.commits.Get(revisionKey{r, name})
	return ok && c.complete
}

// snapshot returns the files of a commit that are known.
func (m *memory) snapshot(r repository, name string) *snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &snapshot{commit: name}
	if c, ok := m.commits.Get(revisionKey{r, name}); ok {
		s.files, s.complete = slices.Collect(maps.Values(c.files)), c.complete
	}
	slices.SortFunc(s.files, func(a, b entry) int { return strings.Compare(a.path, b.path) })
	return s
}

// addSnapshot adds what another node or an earlier run knew.
func (m *memory) addSnapshot(r repository, s *snapshot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.addLocked(r, s.commit, s.files)
	c.complete = c.complete || s.complete
	m.revisions.ContainsOrAdd(revisionKey{r, s.commit}, revision{told: true})
}

// count returns how many files of a commit are known, and whether these are all.
func (m *memory) count(k revisionKey) (files int, complete bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c, ok := m.commits.Peek(k); ok {
		return len(c.files), c.complete
	}
	return 0, false
}
