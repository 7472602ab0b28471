package names

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Document is a manifest, or what a HEAD has returned about one.
type Document struct {
	Digest    digest.Digest
	MediaType string
	Size      int64       // bytes
	Data      []byte      // nil after a HEAD; callers share it and do not change it
	Summary   oci.Summary // of Data
	Warnings  []string    // for the client, as Warning headers
	Basis

	// askedAt is when the registry let the caller read the manifest, if that was before the current
	// query; else zero.
	askedAt time.Time
	missing bool // see Target.Missing
}

// Basis says why a client gets something that the registry does not give now. It is empty if the
// registry has given the content.
type Basis struct {
	Since   time.Time // the time of the record; zero if it is vouched for
	Until   time.Time // when that stops serving; zero while it is pinned or kept
	From    string    // the peer id of the trusted node that has named it, if any
	Vouched bool
}

func newDocument(d digest.Digest, mediaType string, data []byte) Document {
	return documentWith(oci.Summarize(data), d, mediaType, data)
}

// documentWith is newDocument for a caller that has the summary of data.
func documentWith(s oci.Summary, d digest.Digest, mediaType string, data []byte) Document {
	return Document{Digest: d, MediaType: s.MediaType(mediaType), Size: int64(len(data)), Data: data, Summary: s}
}

// readDocument reads a manifest and closes the body. The manifest has to match the digest want. If
// want is "", because the client asked for a tag, it has to match the digest that the registry
// sent, if any.
func readDocument(resp *http.Response, want digest.Digest, limit int64) (Document, error) {
	defer resp.Body.Close()
	data, err := readAll(resp, limit)
	if err != nil {
		return Document{}, err
	}
	if err := oci.CheckEntries(data); err != nil {
		return Document{}, err
	}
	doc := newDocument("", resp.Header.Get("Content-Type"), data)
	doc.Warnings = WarningsOf(resp.Header)
	claimed, err := oci.ParseDigest(resp.Header.Get("Docker-Content-Digest"))
	hasClaim := err == nil
	switch {
	case want != "":
		doc.Digest = want
	case hasClaim && oci.IsSchema1(doc.MediaType):
		// The digest of a signed schema 1 manifest is not that of its bytes. The bytes
		// cannot be verified, so no copy is kept.
		doc.Digest = claimed
		return doc, nil
	case hasClaim:
		doc.Digest = claimed
	case !oci.LooksLikeManifest(data):
		return Document{}, fmt.Errorf("read manifest: %w", oci.ErrPage)
	default:
		doc.Digest = digest.SHA256.FromBytes(data)
	}
	switch {
	case oci.Matches(doc.Digest, data):
		return doc, nil
	case !oci.LooksLikeManifest(data):
		return Document{}, fmt.Errorf("read manifest %s: %w", doc.Digest, oci.ErrPage)
	}
	return Document{}, fmt.Errorf("read manifest %s: %w", doc.Digest, oci.ErrCorrupt)
}

// headDocument returns what the answer to a HEAD says about a manifest. ok is false if the answer
// lacks headers that the client needs.
func headDocument(resp *http.Response, want digest.Digest) (doc Document, ok bool, err error) {
	resp.Body.Close()
	claimed, err := oci.ParseDigest(resp.Header.Get("Docker-Content-Digest"))
	switch {
	case err != nil && want == "", resp.ContentLength <= 0, resp.Header.Get("Content-Type") == "":
		return Document{}, false, nil
	case err != nil && !strings.HasPrefix(resp.Header.Get("Content-Type"), "application/vnd."): // perhaps a web page
		return Document{}, false, nil
	case err != nil:
		claimed = want
	case want != "" && claimed.Algorithm() == want.Algorithm() && claimed != want:
		return Document{}, false, fmt.Errorf("head manifest %s: answered for %s: %w", want, claimed, oci.ErrCorrupt)
	case want != "":
		claimed = want
	}
	return Document{Digest: claimed, MediaType: oci.Summary{}.MediaType(resp.Header.Get("Content-Type")), Size: resp.ContentLength, Warnings: WarningsOf(resp.Header)}, true, nil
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

// Limits for the registry's warnings that a client gets.
const (
	maxWarning  = 1024 // bytes
	maxWarnings = 8
)

// WarningsOf returns a registry's messages to its users: headers of the form
// Warning: 299 - "TEXT", which clients print.
func WarningsOf(h http.Header) []string {
	var out []string
	for _, v := range h.Values("Warning") {
		if strings.HasPrefix(v, "299 ") && len(v) <= maxWarning && len(out) < maxWarnings {
			out = append(out, v)
		}
	}
	return out
}
