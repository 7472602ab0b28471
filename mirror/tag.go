package mirror

import (
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
	"github.com/meshd-project/meshd/mirror/access"
)

// Tag is the manifest that a tag named when the registry was asked last, or a manifest that a
// client asked for by its digest. Its JSON is a line of the node's tags file.
type Tag struct {
	oci.Ref
	Name   string        `json:"tag"` // "" if the manifest was asked for by digest
	Digest digest.Digest `json:"digest"`
	At     time.Time     `json:"at"` // when the registry was asked
	// Granted is when the registry last let anonymous clients read a manifest without a Name; zero
	// if that is not known.
	Granted time.Time `json:"granted,omitzero"`
	// Prefixed: clients ask for the repository by a name that has the registry in front, see
	// ambiguous.go.
	Prefixed bool `json:"prefixed,omitempty"`
	// Size is that of a blob in bytes, in a result of Mirror.RangeGrants; -1 if it is not known.
	Size int64 `json:"size,omitempty"`
	// Hearsay: a trusted node has told it, and no client of this host need have used the registry.
	Hearsay bool `json:"hearsay,omitempty"`
	// Runtime is the only client that gets this answer, because one of its mirrors may have given it.
	Runtime Runtime `json:"runtime,omitempty"`
	// From is the peer id of the node that has answered, in a result of Peers.
	From string `json:"-"`

	accept   salted.Hash // Accept header of the client that asked; zero after Restore
	publicAt time.Time   // when an anonymous client was last given this answer; zero if never
	general  bool        // the client accepted indexes and manifests
}

// Known is a manifest, and the name that clients used for it.
type Known struct {
	Tag
	// Private: as far as the mirror knows, anonymous clients may not read the manifest by this
	// name or digest.
	Private bool
	// Document is the manifest if it is private and in memory. Callers must not change it.
	Document []byte
}

// tagTable remembers which manifest each tag named last, and the repository of each manifest that
// was asked for by digest. It is bounded and safe for concurrent use.
type tagTable struct {
	hasher salted.Hasher

	mu       sync.Mutex // held to change an entry that depends on its old value, and to remove one
	byName   *lru.Cache[salted.Hash, Tag]
	byDigest *lru.Cache[digest.Digest, Tag]
	// usedRegistries are registries that have resolved a tag for anonymous clients.
	usedRegistries *lru.Cache[string, struct{}]
}

const maxUsedRegistries = 256

func newTagTable(h salted.Hasher, size int) *tagTable {
	return &tagTable{hasher: h, byName: lrucache.New[salted.Hash, Tag](size), byDigest: lrucache.New[digest.Digest, Tag](size), usedRegistries: lrucache.New[string, struct{}](maxUsedRegistries)}
}

func (t *tagTable) key(ref oci.Ref, tag string, runtime Runtime) salted.Hash {
	return t.hasher.Sum("tag", ref.Registry, ref.Repository, tag, string(runtime))
}

// get returns the manifest that a tag named when the registry, or a mirror of the runtime, was last
// asked.
func (t *tagTable) get(ref oci.Ref, tag string, runtime Runtime) (Tag, bool) {
	last, ok := t.byName.Get(t.key(ref, tag, NoRuntime))
	if runtime == NoRuntime {
		return last, ok
	}
	if own, found := t.byName.Get(t.key(ref, tag, runtime)); found && !own.At.Before(last.At) {
		return own, true
	}
	return last, ok
}

// set records the registry's answer to a query by tag, unless a younger one names another manifest.
func (t *tagTable) set(q manifestQuery, d digest.Digest, at time.Time) {
	tag := Tag{Ref: q.Ref, Name: q.reference, Digest: d, At: at, Runtime: q.runtime, accept: t.hasher.Sum(q.accept), general: oci.AcceptsAll(q.accept)}
	key := t.key(q.Ref, q.reference, q.runtime)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch old, _ := t.byName.Peek(key); {
	case old.At.After(at) && old.Digest != d:
		return
	case q.Auth == "":
		tag.publicAt, tag.Hearsay = at, q.hearsay
		t.noteRegistry(tag)
	case old.Digest == d:
		tag.publicAt = old.publicAt
	}
	t.byName.Add(key, tag)
}

// noteRegistry records that anonymous clients of this host use the registry of a public tag.
func (t *tagTable) noteRegistry(tag Tag) {
	if !tag.Hearsay {
		t.usedRegistries.Add(tag.Registry, struct{}{})
	}
}

// remove makes the next pull of a tag ask the registry, also for these runtimes.
func (t *tagTable) remove(ref oci.Ref, tag string, runtimes ...Runtime) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, runtime := range append(runtimes, NoRuntime) {
		t.byName.Remove(t.key(ref, tag, runtime))
	}
}

// makePrivate records that neither the registry nor the mirrors of a runtime give a tag to anonymous
// clients any longer.
func (t *tagTable) makePrivate(ref oci.Ref, name string, runtime Runtime) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range []salted.Hash{t.key(ref, name, runtime), t.key(ref, name, NoRuntime)} {
		if tag, ok := t.byName.Get(key); ok {
			tag.publicAt = time.Time{}
			t.byName.Add(key, tag)
			t.removePublicDigest(ref, tag.Digest)
		}
	}
}

// setDigest records in which repository a caller has got a manifest that it asked for by digest.
// If anonymous clients have got the manifest in another repository, and this caller is not
// anonymous, the other repository stays recorded.
func (t *tagTable) setDigest(c caller, d digest.Digest) {
	now := time.Now()
	tag := Tag{Ref: c.Ref, Digest: d, At: now}
	if c.Auth == "" {
		tag.publicAt = now
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if old, ok := t.byDigest.Get(d); ok && c.Auth != "" && !old.publicAt.IsZero() {
		return
	}
	t.byDigest.Add(d, tag)
}

// digestRefused is called when the registry has refused a manifest to a caller. If the caller was
// anonymous, the manifest's repository is forgotten.
func (t *tagTable) digestRefused(c caller, d digest.Digest) {
	if c.Auth != "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removePublicDigest(c.Ref, d)
}

// removePublicDigest forgets that the manifest d is in the repository ref. If another repository
// is recorded for d, that stays. t.mu is held.
func (t *tagTable) removePublicDigest(ref oci.Ref, d digest.Digest) {
	if tag, ok := t.byDigest.Get(d); ok && tag.Ref == ref {
		t.byDigest.Remove(d)
	}
}

// all returns the tags, then the manifests that were asked for by digest, each the most recently
// used first.
func (t *tagTable) all() []Tag {
	tags, digests := t.byName.Values(), t.byDigest.Values()
	slices.Reverse(tags)
	slices.Reverse(digests)
	return append(tags, digests...)
}

// Known returns the last manifest of each tag, then the manifests that were asked for by digest,
// with their repositories. Each of the two lists has at most Config.MaxTags entries, the most
// recently used first. Names that are Private must not be shown to people without credentials.
func (m *Mirror) Known() []Known {
	documents := make(map[digest.Digest][]byte)
	for _, doc := range m.manifests.private.Values() {
		documents[doc.digest] = doc.data
	}
	var out []Known
	listed := make(map[Tag]bool) // several runtimes may have the same answer
	for _, t := range m.manifests.tags.all() {
		answer := Tag{Ref: t.Ref, Name: t.Name, Digest: t.Digest}
		if _, ok := subjectOf(t.Name); ok || listed[answer] {
			continue
		}
		listed[answer] = true
		k := Known{Tag: t, Private: t.publicAt.IsZero()}
		if k.Private {
			k.Document = documents[t.Digest]
		}
		out = append(out, k)
	}
	return out
}

// Name records that a manifest is in a repository and that anybody may know this. It does nothing
// if the mirror already knows a repository of the manifest.
func (m *Mirror) Name(ref oci.Ref, d digest.Digest) {
	if _, ok := m.manifests.tags.byDigest.Get(d); !ok {
		m.manifests.tags.setDigest(caller{Ref: ref}, d)
	}
}

// Tags returns what Restore needs after a restart: the tags and digests that anonymous clients
// used to get manifests. They are in no order, and there are at most Config.MaxTags of each.
// What Seen knows is among them, with VouchPrefix.
func (m *Mirror) Tags() []Tag {
	out := m.manifests.seen.Values()
	for _, t := range m.manifests.tags.all() {
		if t.publicAt.IsZero() || m.access.RevokedSince(caller{Ref: t.Ref}, t.publicAt) {
			continue
		}
		kept := Tag{Ref: t.Ref, Name: t.Name, Digest: t.Digest, At: t.publicAt, Prefixed: m.meanings.isPrefixed(t.Ref), Hearsay: t.Hearsay, Runtime: t.Runtime}
		if t.Name == "" {
			g, _ := m.access.OwnGrant(caller{Ref: t.Ref}, t.Digest)
			kept.Granted = g.At
		}
		out = append(out, kept)
	}
	return out
}

// Restore takes in what Tags and RangeGrants returned before a restart. Restored tags, manifests and
// blobs are used only while their registry cannot answer, and until its last answer is
// Config.StaleTTL old. Invalid entries are skipped.
func (m *Mirror) Restore(tags []Tag) {
	now := time.Now()
	// Old enough that neither a tag nor a grant counts as fresh.
	latest := now.Add(-max(m.cfg.GrantTTL, m.cfg.TagTTL))
	for _, t := range tags {
		if m.manifests.restoreSeen(t) || m.restoreRangeGrant(t) {
			continue
		}
		if now.Before(t.At) || t.Name != "" && !isTagOrReferrers(t.Name) || !oci.ValidRepository(t.Repository) {
			continue
		}
		if _, err := oci.ParseDigest(t.Digest.String()); err != nil {
			continue
		}
		m.restored.add(t.Ref, t.Digest)
		if t.Prefixed {
			m.meanings.restore(t.Ref, t.At)
		}
		if t.Name == "" {
			m.Name(t.Ref, t.Digest)
			if !t.Granted.IsZero() && !now.Before(t.Granted) {
				m.access.AllowedEarlier(caller{Ref: t.Ref}, access.Manifest{Digest: t.Digest, Size: -1}, earlier(t.Granted, latest))
			}
			continue
		}
		t.At = earlier(t.At, latest)
		t.accept, t.publicAt, t.general = salted.Hash{}, t.At, true
		m.manifests.tags.noteRegistry(t)
		m.manifests.tags.byName.Add(m.manifests.tags.key(t.Ref, t.Name, t.Runtime), t)
		m.access.AllowedEarlier(caller{Ref: t.Ref}, access.Manifest{Digest: t.Digest, Size: -1}, t.At)
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// sameAnswer reports whether the registry would answer q with doc, its last answer for tag. It
// would if q has the same Accept header as the request that got doc, because registries choose a
// manifest by that header. It also would if doc is an index and q accepts indexes.
func (t *tagTable) sameAnswer(q manifestQuery, tag Tag, doc document) bool {
	index := doc.mediaType == v1.MediaTypeImageIndex || doc.mediaType == oci.TypeDockerList
	return tag.accept == t.hasher.Sum(q.accept) || index && oci.Accepts(q.accept, doc.mediaType)
}
