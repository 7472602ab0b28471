package mirror

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/access"
)

// shared returns the manifest that a public tag names. It uses the answer of a trusted node that
// has asked the registry within Config.TagShare. ok is false if this node has to ask the registry.
func (m *manifests) shared(ctx context.Context, q manifestQuery) (doc document, ok bool) {
	if m.tagShare <= 0 || q.now || q.Auth != "" || m.peers == nil || !m.peers.AnyConnected(ctx) {
		return document{}, false
	}
	tag, err := m.peers.Tag(ctx, q.Ref, q.reference, q.runtime, m.tagShare)
	if err != nil {
		log.Debugw("no shared answer for a tag, asking the registry", "ref", q.Ref.String()+":"+q.reference, "err", err)
		return document{}, false
	}
	doc, ok = m.content(ctx, q, document{digest: tag.Digest, size: -1, askedAt: tag.At})
	if !ok || !oci.Accepts(q.accept, doc.mediaType) {
		return document{}, false
	}
	m.access.Allowed(q.caller, doc.outline(), tag.At)
	m.tags.set(q, doc.digest, tag.At)
	m.stats.add(&m.stats.TagHits, 1)
	return doc, true
}

// SharedDigest returns what a trusted node says about a public tag, and remembers it for an outage.
func (m *Mirror) SharedDigest(ctx context.Context, ref oci.Ref, name string, maxAge time.Duration) (digest.Digest, error) {
	if m.manifests.peers == nil || !oci.ValidTag(name) {
		return "", oci.ErrTag
	}
	runtime := m.origin.HostRuntime(ref.Registry)
	t, err := m.manifests.peers.Tag(ctx, ref, name, runtime, maxAge)
	if err == nil {
		m.TakeTag(ref, name, runtime, t.Digest, t.At)
	}
	return t.Digest, err
}

// TakeTag remembers for an outage what a trusted node has said about a public tag, unless this node has
// a younger answer. at is when the registry was asked.
func (m *Mirror) TakeTag(ref oci.Ref, name string, runtime Runtime, d digest.Digest, at time.Time) {
	if own, _ := m.manifests.tags.get(ref, name, runtime); at.After(own.At) || d == own.Digest && at.After(own.publicAt) {
		m.manifests.remember(manifestQuery{caller: caller{Ref: ref}, reference: name, runtime: runtime, hearsay: true}, d, at)
		m.manifests.noteSeen(ref, name, d, at)
	}
}

// remember records for an outage what the registry has said about a name.
func (m *manifests) remember(q manifestQuery, d digest.Digest, at time.Time) {
	q.accept = oci.AcceptAll
	m.tags.set(q, d, at)
	m.access.AllowedEarlier(q.caller, access.Manifest{Digest: d, Size: -1}, at)
}

// LearnTag makes this node and the trusted ones know a public tag, which is said to name d. It
// believes only a trusted node or the registry.
func (m *Mirror) LearnTag(ctx context.Context, ref oci.Ref, name string, d digest.Digest, maxAge time.Duration) {
	_, _ = m.SharedDigest(ctx, ref, name, maxAge)
	runtime := m.origin.HostRuntime(ref.Registry)
	if t, err := m.RememberedTag(ref, name, runtime, maxAge); err == nil && t.Digest == d && m.manifests.peers != nil {
		m.manifests.peers.UsesTag(ref, name, runtime, d)
	} else if _, err := m.DigestNow(ctx, ref, name, ""); err != nil {
		log.Debugw("cannot learn the tag of a preheated image", "ref", ref.String(), "err", err)
	}
}

// RenewTag asks the registry whether a public tag is unchanged, and if so renews the last answer.
// It asks only if that answer is older than maxAge and names one of the manifests. A refusal has
// the same effect as one to a client. If the tag has moved, the old answer is left to expire.
func (m *Mirror) RenewTag(ctx context.Context, ref oci.Ref, name string, manifests []digest.Digest, maxAge time.Duration) error {
	runtime := m.origin.HostRuntime(ref.Registry)
	last, err := m.RememberedTag(ref, name, runtime, math.MaxInt64)
	if err != nil || time.Since(last.At) <= maxAge || !slices.Contains(manifests, last.Digest) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.ManifestTimeout)
	defer cancel()
	q, at := manifestQuery{caller: caller{Ref: ref}, reference: name, runtime: runtime, accept: oci.AcceptAll, head: true, hearsay: last.Hearsay}, time.Now()
	doc, err := m.manifests.headOrGet(ctx, q)
	if err != nil {
		m.manifests.recordError(q, err)
	} else if doc.digest == last.Digest {
		m.manifests.remember(q, doc.digest, at)
	}
	return err
}

// RememberedTag is PublicTag without a question to the registry.
func (m *Mirror) RememberedTag(ref oci.Ref, name string, runtime Runtime, maxAge time.Duration) (Tag, error) {
	t, ok := m.manifests.tags.get(ref, name, runtime)
	if !ok || !t.general || t.publicAt.IsZero() || time.Since(t.publicAt) > maxAge {
		return Tag{}, oci.ErrNotFound
	}
	t.At = t.publicAt
	return t, nil
}

// ErrUnlisted means that other nodes may not make this one ask a registry.
var ErrUnlisted = errors.New("the registry is neither configured nor used on this host")

// PublicTag returns the manifest that a tag names for anonymous clients who accept every type of
// manifest. If the registry's last answer is older than maxAge, the registry is asked, provided
// that listed is true or anonymous clients of this mirror use that registry. Other nodes are never
// asked.
func (m *Mirror) PublicTag(ctx context.Context, ref oci.Ref, name string, runtime Runtime, maxAge time.Duration, listed bool) (Tag, error) {
	if !oci.ValidRepository(ref.Repository) || !isTagOrReferrers(name) {
		return Tag{}, oci.ErrTag
	}
	if t, err := m.RememberedTag(ref, name, runtime, maxAge); err == nil {
		return t, nil
	}
	if !listed && !m.manifests.tags.usedRegistries.Contains(ref.Registry) {
		return Tag{}, ErrUnlisted
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.ManifestTimeout)
	defer cancel()
	at := time.Now()
	if subject, ok := subjectOf(name); ok {
		m.askReferrers(ctx, caller{Ref: ref}, name, runtime, subject)
		return m.RememberedTag(ref, name, runtime, maxAge+time.Since(at))
	}
	doc, err := m.manifests.ask(ctx, manifestQuery{caller: caller{Ref: ref}, reference: name, runtime: runtime, accept: oci.AcceptAll, head: true})
	if err != nil {
		return Tag{}, err
	}
	return Tag{Ref: ref, Name: name, Digest: doc.digest, At: at}, nil
}
