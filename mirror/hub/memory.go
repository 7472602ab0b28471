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

// memory has what the hub has said: which commit a revision is, and which files a commit has. The
// files of a commit never change, so answers of all kinds add to it. access.Repositories says who may know them.
type memory struct {
	mu        sync.Mutex
	revisions *lru.Cache[revisionKey, revision]
	commits   *lru.Cache[revisionKey, *commit]
	files     int // in commits
}

// revisionKey names a branch, a tag or a commit.
type revisionKey struct {
	repository
	name string
}

// revision is the hub's last answer about a branch, a tag or a commit.
type revision struct {
	commit string
	told   bool   // the hub was asked for the revision, and has named some or all of its files
	about  []byte // its answer without the files; nil if it is not known
	at     time.Time
	// membersOnly: the repository is private and not gated, so who may read one file may read all.
	membersOnly bool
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

// setRevision remembers the hub's answer about a revision.
func (m *memory) setRevision(r repository, name string, is revision) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range []string{is.commit, name} {
		if old, ok := m.revisions.Peek(revisionKey{r, name}); ok && !is.told && old.commit == is.commit {
			is.told, is.about, is.membersOnly = old.told, old.about, old.membersOnly
		}
		m.revisions.Add(revisionKey{r, name}, is)
	}
}

// revision returns the hub's last answer about a revision.
func (m *memory) revision(r repository, name string) (revision, bool) {
	return m.revisions.Get(revisionKey{r, name})
}

// forget forgets a commit, and which revisions were that commit.
func (m *memory) forget(r repository, name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.commits.Remove(revisionKey{r, name})
	for _, k := range m.revisions.Keys() {
		if is, _ := m.revisions.Peek(k); k.repository == r && (k.name == name || is.commit == name) {
			m.revisions.Remove(k)
		}
	}
}

// branches returns the commits of the branches and tags that are known of a repository.
func (m *memory) branches(r repository) map[string]string {
	found := make(map[string]string)
	for _, k := range m.revisions.Keys() {
		if is, ok := m.revisions.Peek(k); ok && k.repository == r && !IsCommit(k.name) {
			found[k.name] = is.commit
		}
	}
	return found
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
}
