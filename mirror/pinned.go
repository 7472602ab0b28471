package mirror

import (
	"math"
	"time"

	"github.com/opencontainers/go-digest"
)

// The registry's last answer about a public manifest does not expire while this node has pinned that
// manifest. So a pinned image and its tags serve in an outage, however long ago they were pulled.

// UsePins tells the mirror which manifests are pinned. Call it before the mirror serves clients.
func (m *Mirror) UsePins(pinned func(digest.Digest) bool) { m.manifests.pinned = pinned }

// prolongPinned is access.Rules.Prolong if the manifest d is pinned. Otherwise it returns zero.
func (m *manifests) prolongPinned(ref Ref, d digest.Digest) time.Time {
	if !m.pinned(d) {
		return time.Time{}
	}
	return m.access.Prolong(ref, d)
}

// LastTag is RememberedTag for a node whose registry is away. If the answer about a pinned manifest
// is too old, LastTag dates it shortly before its expiry. So younger answers of other nodes win.
func (m *Mirror) LastTag(ref Ref, name string, maxAge time.Duration) (Tag, error) {
	t, err := m.RememberedTag(ref, name, math.MaxInt64)
	if err != nil {
		return Tag{}, err
	}
	if at := m.manifests.prolongPinned(ref, t.Digest); at.After(t.At) {
		t.At = at
	}
	if time.Since(t.At) > maxAge {
		return Tag{}, ErrNotFound
	}
	return t, nil
}
