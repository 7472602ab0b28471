package mirror

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/access"
	"github.com/meshd-project/meshd/mirror/outcome"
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
	return access.Manifest{Digest: doc.digest, Size: doc.size, Parts: oci.Parts(doc.data)}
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
	doc := document{mediaType: oci.MediaTypeOf(resp.Header.Get("Content-Type"), data), size: int64(len(data)), data: data, warnings: warningsOf(resp.Header)}
	claimed, err := oci.ParseDigest(resp.Header.Get("Docker-Content-Digest"))
	hasClaim := err == nil
	switch {
	case want != "":
		doc.digest = want
	case hasClaim && oci.IsSchema1(doc.mediaType):
		// The digest of a signed schema 1 manifest is not that of its bytes. The bytes
		// cannot be verified, so no copy is kept.
		doc.digest = claimed
		return doc, nil
	case hasClaim:
		doc.digest = claimed
	case !oci.LooksLikeManifest(data):
		return document{}, fmt.Errorf("read manifest: %w", oci.ErrPage)
	default:
		doc.digest = digest.SHA256.FromBytes(data)
	}
	switch {
	case oci.Matches(doc.digest, data):
		return doc, nil
	case !oci.LooksLikeManifest(data):
		return document{}, fmt.Errorf("read manifest %s: %w", doc.digest, oci.ErrPage)
	}
	return document{}, fmt.Errorf("read manifest %s: %w", doc.digest, oci.ErrCorrupt)
}

// headDocument returns what the answer to a HEAD says about a manifest. ok is false if the answer
// lacks headers that the client needs.
func headDocument(resp *http.Response, want digest.Digest) (doc document, ok bool, err error) {
	resp.Body.Close()
	claimed, err := oci.ParseDigest(resp.Header.Get("Docker-Content-Digest"))
	switch {
	case err != nil && want == "", resp.ContentLength <= 0, resp.Header.Get("Content-Type") == "":
		return document{}, false, nil
	case err != nil && !strings.HasPrefix(resp.Header.Get("Content-Type"), "application/vnd."): // perhaps a web page
		return document{}, false, nil
	case err != nil:
		claimed = want
	case want != "" && claimed.Algorithm() == want.Algorithm() && claimed != want:
		return document{}, false, fmt.Errorf("head manifest %s: answered for %s: %w", want, claimed, oci.ErrCorrupt)
	case want != "":
		claimed = want
	}
	return document{digest: claimed, mediaType: oci.MediaTypeOf(resp.Header.Get("Content-Type"), nil), size: resp.ContentLength, warnings: warningsOf(resp.Header)}, true, nil
}

// readAll reads a whole body. One of more than limit bytes is an error.
func readAll(resp *http.Response, limit int64) ([]byte, error) {
	if resp.ContentLength > limit {
		return nil, oci.TooLargeError{Limit: limit}
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err != nil {
		return nil, fmt.Errorf("read the registry's answer: %w", err)
	}
	if int64(len(data)) > limit {
		return nil, oci.TooLargeError{Limit: limit}
	}
	return data, nil
}

// describe tells the history of pulls which digests belong to the manifest.
func (doc document) describe(o *outcome.Outcome) {
	parts := []string{doc.digest.String()}
	for _, p := range oci.Parts(doc.data) {
		parts = append(parts, p.Digest.String())
	}
	subject := ""
	if m, _ := oci.ParseManifest(doc.data); m.Subject != nil {
		subject = m.Subject.Digest.String()
	}
	o.Manifest(parts, subject)
}
