package store

import (
	"hash/maphash"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/blobid"
)

// A bare blob that no record names, such as a layer on a seed, may be from any listed registry. It
// cannot get all of their names at once, because each name counts towards the capacity. So it goes to
// the first listed registry for which a client or a peer wants it.

// isBare reports whether a name is a plain digest.
func isBare(name digest.Digest) bool {
	_, scoped := Content(name)
	return !scoped && !IsFile(name)
}

// bareBlobs finds bare blobs by the ids of the names that they may get.
type bareBlobs struct {
	seed maphash.Seed

	// Guarded by Store.mu.
	listed []string
	byID   map[uint64]digest.Digest // the keys are hashes, to save memory
}

// findBareBlobs returns nil unless the store has bare blobs that can be claimed.
func (s *Store) findBareBlobs() *bareBlobs {
	if s.cfg.Migration.Listed == nil || len(s.listBare()) == 0 {
		return nil
	}
	return &bareBlobs{seed: maphash.MakeSeed()}
}

func (s *Store) listBare() (bare []digest.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.entries {
		if isBare(name) {
			bare = append(bare, name)
		}
	}
	return bare
}

// indexBareBlobs fills bareBlobs.byID, if the listed registries have changed.
func (s *Store) indexBareBlobs() {
	b := s.migration.bare
	if b == nil {
		return
	}
	listed := s.cfg.Migration.Listed()
	s.mu.Lock()
	isCurrent := slices.Equal(listed, b.listed)
	s.mu.Unlock()
	if isCurrent {
		return
	}
	byID := make(map[uint64]digest.Digest)
	for _, d := range s.listBare() {
		for _, name := range namesAt(listed, d) {
			byID[b.key(blobid.Of(name))] = d
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	b.listed = listed
	b.byID = byID
}

func (b *bareBlobs) key(id digest.Digest) uint64 { return maphash.String(b.seed, string(id)) }

// namesAt returns the names of a valid digest at registries.
func namesAt(registries []string, d digest.Digest) []digest.Digest {
	names := make([]digest.Digest, len(registries))
	for i, registry := range registries {
		names[i], _ = Scoped(registry, d)
	}
	return names
}

// claim gives a name to the bare blob with the same content, if the name is missing in the store and
// its registry is listed.
func (s *Store) claim(name digest.Digest) {
	if s.migration.bare == nil {
		return
	}
	content, _ := Content(name)
	s.mu.Lock()
	isFree := s.entries[content] != nil && s.migration.waiting[content] == nil
	isMissing := s.entries[name] == nil
	s.mu.Unlock()
	if !isFree || !isMissing || !slices.Contains(namesAt(s.cfg.Migration.Listed(), content), name) {
		return
	}
	if err := s.move(content, map[digest.Digest]bool{name: true}); err != nil {
		log.Warnw("cannot migrate a blob", "blob", content, "err", err)
	}
}

// claimID is claim for the name that has an id.
func (s *Store) claimID(id digest.Digest) {
	b := s.migration.bare
	if b == nil {
		return
	}
	s.mu.Lock()
	listed := b.listed
	content, found := b.byID[b.key(id)]
	s.mu.Unlock()
	if !found {
		return
	}
	for _, name := range namesAt(listed, content) {
		if blobid.Of(name) == id {
			s.claim(name)
		}
	}
}

// ListForPeers is List with the names by which peers search. It has a bare blob once for each listed
// registry. Stat would give the blob to that registry, so callers must not check the result with it.
func (s *Store) ListForPeers() []Info {
	all := s.List()
	if s.migration.bare == nil {
		return all
	}
	listed := s.cfg.Migration.Listed()
	var out []Info
	for _, info := range all {
		if !isBare(info.Digest) {
			out = append(out, info)
			continue
		}
		for _, name := range namesAt(listed, info.Digest) {
			info.Digest = name
			out = append(out, info)
		}
	}
	return out
}
