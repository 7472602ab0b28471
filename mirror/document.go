package mirror

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/mirror/access"
	"github.com/meshd-project/meshd/mirror/outcome"
)

// Media types outside the OCI image specification.
const (
	typeDockerManifest = "application/vnd.docker.distribution.manifest.v2+json"
	typeDockerList     = "application/vnd.docker.distribution.manifest.list.v2+json"
	typeDockerForeign  = "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip"
	typeArtifact       = "application/vnd.oci.artifact.manifest.v1+json"
	typeSchema1        = "application/vnd.docker.distribution.manifest.v1+json"
	typeSchema1Signed  = "application/vnd.docker.distribution.manifest.v1+prettyjws"
	typeUnknown        = "application/octet-stream"
)

// acceptAll is the Accept header for clients that send none. Without it, registries answer with an
// obsolete schema 1 manifest or a 404.
var acceptAll = strings.Join([]string{
	v1.MediaTypeImageIndex, v1.MediaTypeImageManifest, typeDockerList, typeDockerManifest, typeArtifact, "*/*",
}, ", ")

const (
	maxParts     = 4096 // parts of one manifest that its grant covers
	maxMediaType = 255  // bytes
)

// document is a manifest, or what a HEAD returned about one.
type document struct {
	digest    digest.Digest
	mediaType string
	size      int64  // bytes
	data      []byte // nil after a HEAD; callers share it and do not change it
	// askedAt is when the registry let the caller read the manifest, if that was before the current
	// query; else zero.
	askedAt  time.Time
	warnings []string // in the registry's answer to the current query, see warningsOf

	// stale means that the registry cannot answer now. The document is then its last answer, and
	// age is how long ago it gave that.
	stale bool
	age   time.Duration
	// In an outage, from is the peer id of the trusted node that has named the manifest, if any, and
	// until is when the answer stops serving.
	from    string
	until   time.Time
	vouched bool // the client gets it only by the word of a trusted node
	// missing is the registry's last answer if that was a 404. All other fields are empty then.
	missing bool
}

// outline returns what the rules of access need to know of the manifest.
func (doc document) outline() access.Manifest {
	return access.Manifest{Digest: doc.digest, Size: doc.size, Parts: partsOf(doc.data)}
}

type part = access.Part

// partsOf returns the blobs and manifests whose presence the registry checked when it accepted a
// manifest or index. It leaves out what registries do not check: the subject, and layers that are
// kept elsewhere. Data that is no manifest has no parts.
func partsOf(data []byte) []part {
	var m struct {
		Config    *v1.Descriptor  `json:"config"`
		Layers    []v1.Descriptor `json:"layers"`
		Manifests []v1.Descriptor `json:"manifests"`
		Blobs     []v1.Descriptor `json:"blobs"` // artifact manifests of OCI 1.1 drafts
	}
	if json.Unmarshal(data, &m) != nil {
		return nil
	}
	if m.Config != nil {
		m.Layers = append(m.Layers, *m.Config)
	}
	var parts []part
	for _, list := range [][]v1.Descriptor{m.Layers, m.Manifests, m.Blobs} {
		for _, desc := range list {
			if p, ok := checkedPart(desc); ok && len(parts) < maxParts {
				parts = append(parts, p)
			}
		}
	}
	return parts
}

// checkedPart returns the blob or manifest that a descriptor names. The result is false if
// registries do not check its presence, because the layer is kept elsewhere, or if its digest is
// invalid.
func checkedPart(desc v1.Descriptor) (part, bool) {
	if len(desc.URLs) > 0 || desc.MediaType == typeDockerForeign || strings.Contains(desc.MediaType, ".nondistributable.") {
		return part{}, false
	}
	d, err := parseDigest(desc.Digest.String())
	if err != nil {
		return part{}, false
	}
	if desc.Size < 0 || desc.Size == 0 && d != digest.SHA256.FromBytes(nil) {
		desc.Size = -1
	}
	return part{Digest: d, Size: desc.Size}, true
}

// readDocument reads a manifest and closes the body. The manifest has to match the digest want. If
// want is "", because the client asked for a tag, it has to match the digest that the registry
// sent, if any.
func readDocument(resp *http.Response, want digest.Digest, limit int64) (document, error) {
	defer resp.Body.Close()
	data, err := readAll(resp, limit)
	if err != nil {
		return document{}, err
	}
	doc := document{mediaType: MediaTypeOf(resp.Header, data), size: int64(len(data)), data: data, warnings: warningsOf(resp.Header)}
	claimed, err := parseDigest(resp.Header.Get("Docker-Content-Digest"))
	hasClaim := err == nil
	switch {
	case want != "":
		doc.digest = want
	case hasClaim && isSchema1(doc.mediaType):
		// The digest of a signed schema 1 manifest is not that of its bytes. The bytes
		// cannot be verified, so no copy is kept.
		doc.digest = claimed
		return doc, nil
	case hasClaim:
		doc.digest = claimed
	case !looksLikeManifest(data):
		return document{}, fmt.Errorf("read manifest: %w", access.ErrPage)
	default:
		doc.digest = digest.SHA256.FromBytes(data)
	}
	switch {
	case matches(doc.digest, data):
		return doc, nil
	case !looksLikeManifest(data):
		return document{}, fmt.Errorf("read manifest %s: %w", doc.digest, access.ErrPage)
	}
	return document{}, fmt.Errorf("read manifest %s: %w", doc.digest, ErrCorrupt)
}

// looksLikeManifest reports whether data is a JSON object with a field that manifests have.
// Sign-in pages and error pages of proxies are not, even if they are JSON.
func looksLikeManifest(data []byte) bool {
	var m map[string]json.RawMessage
	if json.Unmarshal(data, &m) != nil {
		return false
	}
	for _, field := range []string{"schemaVersion", "mediaType", "manifests", "layers"} {
		if _, ok := m[field]; ok {
			return true
		}
	}
	return false
}

// headDocument returns what the answer to a HEAD says about a manifest. ok is false if the answer
// lacks headers that the client needs.
func headDocument(resp *http.Response, want digest.Digest) (doc document, ok bool, err error) {
	resp.Body.Close()
	claimed, err := parseDigest(resp.Header.Get("Docker-Content-Digest"))
	switch {
	case err != nil && want == "", resp.ContentLength <= 0, resp.Header.Get("Content-Type") == "":
		return document{}, false, nil
	case err != nil && !strings.HasPrefix(resp.Header.Get("Content-Type"), "application/vnd."): // perhaps a web page
		return document{}, false, nil
	case err != nil:
		claimed = want
	case want != "" && claimed.Algorithm() == want.Algorithm() && claimed != want:
		return document{}, false, fmt.Errorf("head manifest %s: answered for %s: %w", want, claimed, ErrCorrupt)
	case want != "":
		claimed = want
	}
	return document{digest: claimed, mediaType: MediaTypeOf(resp.Header, nil), size: resp.ContentLength, warnings: warningsOf(resp.Header)}, true, nil
}

// readAll reads a whole body. One of more than limit bytes is an error.
func readAll(resp *http.Response, limit int64) ([]byte, error) {
	if resp.ContentLength > limit {
		return nil, tooLargeError{limit}
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err != nil {
		return nil, fmt.Errorf("read the registry's answer: %w", err)
	}
	if int64(len(data)) > limit {
		return nil, tooLargeError{limit}
	}
	return data, nil
}

func matches(d digest.Digest, data []byte) bool {
	return d.Algorithm().FromBytes(data) == d
}

// MediaTypeOf returns the media type of a manifest as the manifest itself tells it, by its field or
// by its structure. If it does not, or data is nil, the result is the Content-Type in h. One registry
// may label a manifest wrongly that other registries have too.
func MediaTypeOf(h http.Header, data []byte) string {
	var m struct {
		MediaType string            `json:"mediaType"`
		Manifests []json.RawMessage `json:"manifests"`
		Config    json.RawMessage   `json:"config"`
	}
	if json.Unmarshal(data, &m) == nil {
		switch {
		case m.MediaType != "" && len(m.MediaType) <= maxMediaType && printable(m.MediaType):
			return m.MediaType
		case m.Manifests != nil:
			return v1.MediaTypeImageIndex
		case m.Config != nil:
			return v1.MediaTypeImageManifest
		}
	}
	if t := h.Get("Content-Type"); t != "" && len(t) <= maxMediaType && !strings.HasPrefix(t, "text/plain") {
		return t
	}
	return typeUnknown
}

// printable reports whether s has only characters that a header may contain.
func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

func isSchema1(mediaType string) bool {
	return strings.HasPrefix(mediaType, typeSchema1) || strings.HasPrefix(mediaType, typeSchema1Signed)
}

// describe tells the history of pulls which digests belong to the manifest.
func (doc document) describe(o *outcome.Outcome) {
	parts := []string{doc.digest.String()}
	for _, p := range partsOf(doc.data) {
		parts = append(parts, p.Digest.String())
	}
	var m struct{ Subject struct{ Digest string } }
	_ = json.Unmarshal(doc.data, &m) // a HEAD has no data
	o.Manifest(parts, m.Subject.Digest)
}
