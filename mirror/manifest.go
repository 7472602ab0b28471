package mirror

import (
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/outcome"
)

// serveManifest answers GET and HEAD of a manifest.
func (m *Mirror) serveManifest(w http.ResponseWriter, r *http.Request, rq request) error {
	doc, err := m.names.Manifest(r.Context(), rq.forNames(r))
	if err != nil {
		return err
	}
	if doc.Basis == (names.Basis{}) {
		m.noteAccepted(rq)
	}
	describe(doc, outcome.Of(r.Context()))
	h := w.Header()
	h.Set("Docker-Content-Digest", doc.Digest.String())
	h.Set("ETag", etag(doc.Digest))
	setWarnings(h, doc.Warnings)
	if rq.tag != "" {
		setStaleHeaders(h, doc.Basis)
	}
	if notModified(r.Header, doc.Digest) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	h.Set("Content-Type", doc.MediaType)
	if r.Method == http.MethodGet {
		m.stats.add(&m.stats.ManifestPulls, 1)
		m.drain.expect(doc)
		m.bypasses.manifestServed(r, rq.Ref, doc)
		m.notePositions(rq.Ref, doc)
		m.prefetcher.remember(r, rq.caller, doc)
	}
	return m.writeAll(w, r, doc.Size, doc.Data)
}

// acceptOf joins a client's Accept headers.
func acceptOf(h http.Header) string {
	if accept := strings.Join(h.Values("Accept"), ", "); accept != "" {
		return accept
	}
	return oci.AcceptAll
}

// describe tells the history of pulls which digests belong to the manifest, and whether the registry
// has confirmed it.
func describe(doc names.Document, o *outcome.Outcome) {
	o.RecordedAt = doc.Since
	o.Vouched = doc.Vouched
	parts := make([]string, 0, 1+len(doc.Summary.Parts))
	parts = append(parts, doc.Digest.String())
	for _, p := range doc.Summary.Parts {
		parts = append(parts, p.Digest.String())
	}
	o.Manifest(parts, doc.Summary.Subject.String())
}
