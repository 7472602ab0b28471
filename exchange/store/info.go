package store

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
)

// Info describes a blob.
type Info struct {
	Digest     digest.Digest
	Size       int64 // bytes
	PieceSize  int64 // bytes
	Complete   bool
	Have       int64 // bytes stored; in a partial that is not open, the journal's count, unverified
	Room       int64 // bytes of the cache that it takes, unless it is external
	MediaType  string
	InUse      bool // being read or written, so neither Delete nor eviction removes it
	Pinned     bool // held by a pin, so neither Delete nor eviction removes it
	Public     bool // see MarkPublic
	Used       time.Time
	FromRanges bool // of a partial: see Partial.FromRanges
}

// Usage says how much room the blobs of a store take, and how many there are.
type Usage struct {
	Bytes    int64 // the room that all blobs take
	Capacity int64 // 0: no limit
	External int64 // served from Config.ExternalDir; not in Bytes
	Pinned   int64 // bytes of blobs held by pins; contained in Bytes or External
	Blobs    int   // complete ones
	Partials int   // all others
}

// Stat describes a blob, complete or not. It does not count as a use. ErrNotFound if the store
// has nothing of it.
func (s *Store) Stat(d digest.Digest) (Info, error) {
	s.claim(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return Info{}, fmt.Errorf("store: stat %s: %w", d, ErrClosed)
	}
	e := s.entries[d]
	if e == nil {
		return Info{}, fmt.Errorf("store: stat %s: %w", d, ErrNotFound)
	}
	return s.info(e), nil
}

// NameOf returns the name of the blob that has an id (blobid.Of), or "" if the store has nothing of it.
func (s *Store) NameOf(id digest.Digest) digest.Digest {
	s.claimID(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.names[id]
}

// List describes all blobs, complete or not, sorted by digest.
func (s *Store) List() []Info {
	s.mu.Lock()
	out := make([]Info, 0, len(s.entries))
	for _, e := range s.entries {
		out = append(out, s.info(e))
	}
	s.mu.Unlock()
	slices.SortFunc(out, func(a, b Info) int { return strings.Compare(string(a.Digest), string(b.Digest)) })
	return out
}

// Usage returns how much room the blobs take now, and how many there are.
func (s *Store) Usage() Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	u, now := Usage{Bytes: s.bytes, Capacity: s.cfg.Capacity}, s.now()
	for _, e := range s.entries {
		if s.pins.holds(e.digest, now) {
			u.Pinned += e.room()
		}
		if e.external {
			u.External += e.layout.size
		}
		if e.state == stateComplete {
			u.Blobs++
		} else {
			u.Partials++
		}
	}
	return u
}

// info describes an entry. Store.mu must be held.
func (s *Store) info(e *entry) Info {
	i := Info{
		Digest: e.digest, Size: e.layout.size, PieceSize: e.layout.pieceSize, Room: e.room(), MediaType: e.mediaType,
		Complete: e.state == stateComplete, InUse: !e.idle(), Pinned: s.isPinned(e.digest), Used: e.used, Public: e.public,
	}
	switch {
	case i.Complete:
		i.Have = i.Size
	case e.partial != nil:
		i.Have, i.FromRanges = e.partial.Held(), e.partial.FromRanges()
	default:
		i.Have, i.FromRanges = e.journaled.bytes, e.journaled.fromRanges
	}
	return i
}
