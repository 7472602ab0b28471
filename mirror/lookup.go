package mirror

import (
	"context"
	"fmt"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Other parts of the node get manifests by these calls. The rules of access are those for clients,
// and the registry is asked as little as for pulls. The calls do not count as requests, and work
// until Close. An [oci.OriginError] in an error's chain is the registry's own answer.

// Manifest returns the manifest with the digest d, if the registry lets these credentials read it.
// authorization is the header for the registry, "" for none. The caller must not change data.
func (m *Mirror) Manifest(ctx context.Context, ref oci.Ref, d digest.Digest, authorization string) (mediaType string, data []byte, err error) {
	if _, err := oci.ParseDigest(d.String()); err != nil {
		return "", nil, fmt.Errorf("manifest %.200q of %s: %w", d, ref, err)
	}
	doc, err := m.lookUp(ctx, manifestQuery{caller: caller{Ref: ref, Auth: authorization}, reference: d.String(), digest: d})
	return doc.mediaType, doc.data, err
}

// ManifestNow returns the manifest that a tag names. It asks as DigestNow does.
func (m *Mirror) ManifestNow(ctx context.Context, ref oci.Ref, tag, authorization string) (d digest.Digest, mediaType string, data []byte, err error) {
	if !oci.ValidTag(tag) {
		return "", "", nil, fmt.Errorf("tag %.200q of %s: %w", tag, ref, oci.ErrTag)
	}
	doc, err := m.lookUp(ctx, manifestQuery{caller: caller{Ref: ref, Auth: authorization}, reference: tag, now: true})
	return doc.digest, doc.mediaType, doc.data, err
}

// Digest returns the digest of the manifest that a tag names, as a client learns it by a HEAD.
func (m *Mirror) Digest(ctx context.Context, ref oci.Ref, tag, authorization string) (digest.Digest, error) {
	return m.digest(ctx, ref, tag, authorization, false)
}

// DigestNow is like Digest, but asks the registry whatever Config.TagTTL and Config.TagShare allow.
func (m *Mirror) DigestNow(ctx context.Context, ref oci.Ref, tag, authorization string) (digest.Digest, error) {
	return m.digest(ctx, ref, tag, authorization, true)
}

func (m *Mirror) digest(ctx context.Context, ref oci.Ref, tag, authorization string, now bool) (digest.Digest, error) {
	if !oci.ValidTag(tag) {
		return "", fmt.Errorf("tag %.200q of %s: %w", tag, ref, oci.ErrTag)
	}
	doc, err := m.lookUp(ctx, manifestQuery{caller: caller{Ref: ref, Auth: authorization}, reference: tag, head: true, now: now, final404: true})
	return doc.digest, err
}

// lookUp finds a manifest of any type.
func (m *Mirror) lookUp(ctx context.Context, q manifestQuery) (document, error) {
	q.accept, q.Ref.Registry = oci.AcceptAll, canonicalHost(q.Ref.Registry)
	q.forNode = true
	if q.digest == "" {
		q.runtime = m.origin.HostRuntime(q.Ref.Registry)
	}
	doc, err := m.manifests.find(ctx, q)
	if err != nil && ctx.Err() != nil {
		return document{}, ctx.Err()
	}
	return doc, err
}

// Public reports whether anonymous clients may read a blob of a repository, or in an outage whether
// they could.
func (m *Mirror) Public(ctx context.Context, ref oci.Ref, d digest.Digest) bool {
	return m.access.PublicAsLastKnown(ctx, ref, d)
}
