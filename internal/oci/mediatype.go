package oci

import (
	"mime"
	"strings"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// Media types outside the OCI image specification.
const (
	TypeDockerManifest = "application/vnd.docker.distribution.manifest.v2+json"
	TypeDockerList     = "application/vnd.docker.distribution.manifest.list.v2+json"
	TypeArtifact       = "application/vnd.oci.artifact.manifest.v1+json" // of the drafts of OCI 1.1
	TypeSchema1        = "application/vnd.docker.distribution.manifest.v1+json"
	TypeSchema1Signed  = "application/vnd.docker.distribution.manifest.v1+prettyjws"
	TypeUnknown        = "application/octet-stream"
)

// AcceptAll is the Accept header for all types of manifests. Without it, registries respond with an
// obsolete schema 1 manifest or a 404.
const AcceptAll = v1.MediaTypeImageIndex + ", " + v1.MediaTypeImageManifest + ", " + TypeDockerList + ", " + TypeDockerManifest + ", " + TypeArtifact + ", */*"

const maxMediaType = 255 // bytes

// IsIndex reports whether a media type is that of an index.
func IsIndex(mediaType string) bool {
	return mediaType == v1.MediaTypeImageIndex || mediaType == TypeDockerList
}

// IsSchema1 reports whether a media type is that of Docker's obsolete manifests.
func IsSchema1(mediaType string) bool {
	return strings.HasPrefix(mediaType, TypeSchema1) || strings.HasPrefix(mediaType, TypeSchema1Signed)
}

// IsManifest reports whether registries serve an entry of an index as a manifest. Entries of other
// types are blobs, as in the cache of BuildKit.
func IsManifest(t string) bool {
	return t == "" || IsIndex(t) || IsSchema1(t) || t == v1.MediaTypeImageManifest || t == TypeDockerManifest || t == TypeArtifact
}

// MediaTypeOf returns the media type of a manifest as the manifest itself tells it, by its field or by
// its structure. If it does not, or data is nil, the result is contentType. One registry may label a
// manifest wrongly that other registries have too.
func MediaTypeOf(contentType string, data []byte) string {
	return Summarize(data).MediaType(contentType)
}

// MediaType is MediaTypeOf for a manifest that is parsed already.
func (s Summary) MediaType(contentType string) string {
	switch {
	case s.mediaType != "":
		return s.mediaType
	case contentType != "" && len(contentType) <= maxMediaType && !strings.HasPrefix(contentType, "text/plain"):
		return contentType
	}
	return TypeUnknown
}

// ownMediaType returns the media type that the manifest's field or structure tells, or "".
func (m Manifest) ownMediaType() string {
	switch {
	case m.MediaType != "" && len(m.MediaType) <= maxMediaType && printable(m.MediaType):
		return m.MediaType
	case m.Manifests != nil:
		return v1.MediaTypeImageIndex
	case m.Config != nil:
		return v1.MediaTypeImageManifest
	}
	return ""
}

// printable reports whether s has only characters that a header may contain.
func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// AcceptsAll reports whether an Accept header allows indexes and manifests, so that the registry
// answers with what the tag names, and not with the manifest of some platform.
func AcceptsAll(accept string) bool {
	return (Accepts(accept, v1.MediaTypeImageIndex) || Accepts(accept, TypeDockerList)) &&
		(Accepts(accept, v1.MediaTypeImageManifest) || Accepts(accept, TypeDockerManifest))
}

// Accepts reports whether an Accept header allows a media type.
func Accepts(accept, mediaType string) bool {
	if t, _, err := mime.ParseMediaType(mediaType); err == nil {
		mediaType = t
	}
	for part := range strings.SplitSeq(accept, ",") {
		part, _, _ = strings.Cut(part, ";")
		switch part = strings.TrimSpace(part); part {
		case "*/*", "application/*":
			return true
		default:
			if strings.EqualFold(part, mediaType) {
				return true
			}
		}
	}
	return false
}
