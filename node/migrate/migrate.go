package migrate

import (
	"slices"

	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/mirror/names"
)

var log = logging.Logger("meshd/migrate")

// Old has what an earlier release has saved beside the store.
type Old struct {
	// HasTags says that there is a tags file. Without one, nothing tells which release has stored the
	// private manifests.
	HasTags bool
	Records []names.Record
}

// Migration migrates one data directory.
type Migration struct {
	// Old is nil if the directory has format 4.
	Old *Old
	// Listed returns the registries that root has listed, as store.Scoped takes them.
	Listed func() []string
	// Bucket is nil unless the node is a seed with a bucket.
	Bucket *BucketNames
}

// ForStore returns store.Config.Migration.
func (m *Migration) ForStore() store.Migration {
	out := store.Migration{Listed: m.Listed}
	if m.Old != nil {
		out.Plan = m.plan
	}
	return out
}

func (m *Migration) plan(s *store.Store) store.Plan {
	p := makePlan(s, *m.Old)
	m.Old = nil
	if m.Bucket != nil {
		m.Bucket.add(p.Moves, m.Listed())
	}
	return p
}

// Done reports whether the records are used up, and everything that they have said is on the disk.
// One goroutine may call it.
func (m *Migration) Done(s *store.Store) bool {
	return s.Migrated() && (m.Bucket == nil || m.Bucket.save())
}

// MayUseBare implements storage.Tier.MayUseBare.
func (m *Migration) MayUseBare(name digest.Digest) bool {
	return m.Bucket.has(name) || isAtAny(m.Listed(), name)
}

// isAtAny reports whether a name belongs to one of the registries.
func isAtAny(registries []string, name digest.Digest) bool {
	content, _ := store.Content(name)
	return slices.ContainsFunc(registries, func(registry string) bool {
		there, _ := store.Scoped(registry, content)
		return there == name
	})
}
