package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
)

// Some clients ask for the referrers of a manifest during a pull, and fail on any error but a 404.
// So the registry's last answer serves in an outage. No answer is ever made up: an empty list or a
// 404 would hide signatures.
//
// An answer is an entry in the table of tags, so it is saved, shared and believed as a tag is. Its
// name is the path of the request, which no tag can be:
//
//	referrers/DIGEST[?artifactType=TYPE]   names a savedList, or noReferrers
//	manifests/sha256-HEX[.sig]             names noReferrers. If that tag exists, it is an ordinary one

var referrersName = regexp.MustCompile(`^(?:referrers/sha256:([0-9a-f]{64})(?:\?(?:&?artifactType=[\w.%~+-]*)+)?|manifests/sha256-([0-9a-f]{64})(?:\.[a-z]{1,8})?)$`)

// noReferrers stands for a 404.
var noReferrers = digest.SHA256.FromString("meshd: no referrers")

// savedList is a list of referrers as it is stored. The list is wrapped, so that the cache does not
// take it for the index of an image.
type savedList struct {
	Referrers []byte `json:"referrers"`
}

const typeSavedList = "application/vnd.meshd.referrers.v1+json"

// subjectOf returns the manifest whose referrers a name is about. ok is false for other names.
func subjectOf(name string) (subject digest.Digest, ok bool) {
	m := referrersName.FindStringSubmatch(name)
	if m == nil {
		return "", false
	}
	return digest.NewDigestFromEncoded(digest.SHA256, m[1]+m[2]), true
}

func isTagOrReferrers(name string) bool {
	return oci.ValidTag(name) || referrersName.MatchString(name)
}

// noteReferrers records the registry's answer to a request, if that was for referrers. list is nil
// unless the answer is a whole list.
func (m *manifests) noteReferrers(c caller, name string, list []byte, err error) {
	subject, ok := subjectOf(name)
	if !ok {
		return
	}
	d := noReferrers
	switch {
	case err != nil:
		// Some registries answer 404 to everybody who may not read the repository.
		if _, reader := m.access.OwnGrant(c, subject); !reader || oci.Status(err) != http.StatusNotFound && !errors.Is(err, errNoReferrers) {
			return
		}
	case len(list) == 0 || len(list) > maxPrivateSize:
		m.tags.remove(c.Ref, name)
		return
	default:
		data, _ := json.Marshal(savedList{list}) // bytes always marshal
		d = digest.FromBytes(data)
		m.keep(c, document{digest: d, mediaType: typeSavedList, size: int64(len(data)), data: data})
	}
	m.remember(manifestQuery{caller: c, reference: name}, d, time.Now())
	if c.Auth == "" && m.peers != nil {
		m.peers.UsesTag(c.Ref, name, NoRuntime, "")
	}
}

// askReferrers asks the registry for another node. noteReferrers gets the answer.
func (m *Mirror) askReferrers(ctx context.Context, c caller, name string, runtime Runtime, subject digest.Digest) {
	if _, ok := m.access.OwnGrant(c, subject); !ok {
		_, _ = m.manifests.ask(ctx, manifestQuery{caller: c, reference: subject.String(), digest: subject, accept: oci.AcceptAll, head: true})
	}
	if tag, ok := strings.CutPrefix(name, "manifests/"); ok {
		_, _ = m.manifests.ask(ctx, manifestQuery{caller: c, reference: tag, runtime: runtime, accept: oci.AcceptAll, head: true})
	} else {
		_, _ = m.askList(ctx, c, name, v1.MediaTypeImageIndex)
	}
}

// lastReferrers returns the registry's last answer about referrers, to this node or else to a
// trusted one. The result is a savedList, or missing.
func (m *manifests) lastReferrers(ctx context.Context, c caller, name string, runtime Runtime) (doc document, ok bool) {
	if _, ok := subjectOf(name); !ok {
		return document{}, false
	}
	last, _ := m.tags.get(c.Ref, name, NoRuntime)
	g, ok := m.access.StaleGrant(c, last.Digest)
	if !ok || time.Since(last.At) >= g.Until.Sub(g.At) { // many names share a digest, and so its grant
		if m.peers == nil || m.access.MaxAge() == 0 {
			return document{}, false
		}
		theirs, err := m.peers.LastTag(ctx, c.Ref, name, runtime, m.access.MaxAge())
		if err != nil || theirs.At.Before(last.At) {
			return document{}, false
		}
		last = theirs
	}
	if last.Digest == noReferrers {
		return document{missing: true}, !m.taggedSince(ctx, c.Ref, name, runtime, last.At)
	}
	if doc, ok = m.local(c, last.Digest); !ok && m.peers != nil {
		doc, ok = m.fromMesh(ctx, c.Anonymous(), document{digest: last.Digest, mediaType: typeSavedList}, BlobWant{Digest: last.Digest, Size: -1})
	}
	doc.age = time.Since(last.At)
	return doc, ok
}

// taggedSince reports whether a trusted node has seen a tag of referrers after the registry said that
// the tag was missing.
func (m *manifests) taggedSince(ctx context.Context, ref oci.Ref, name string, runtime Runtime, missing time.Time) bool {
	tag, ok := strings.CutPrefix(name, "manifests/")
	if !ok || m.peers == nil {
		return false
	}
	_, err := m.peers.LastTag(ctx, ref, tag, runtime, time.Since(missing))
	return err == nil
}

// staleList answers a request for a list that the registry has failed to answer with err.
func (m *manifests) staleList(ctx context.Context, c caller, name string, err error) (listing, error) {
	doc, ok := m.lastReferrers(ctx, c, name, NoRuntime)
	if ok && doc.missing {
		return listing{}, nil
	}
	var saved savedList
	if !ok || json.Unmarshal(doc.data, &saved) != nil || saved.Referrers == nil {
		return listing{}, err
	}
	l := listing{data: saved.Referrers, header: http.Header{"Content-Type": {v1.MediaTypeImageIndex}}}
	setStaleHeaders(l.header, doc.age)
	return l, nil
}
