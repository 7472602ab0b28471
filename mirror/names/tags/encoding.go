package tags

import (
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// In messages and in the tags file, every name is encoded in the shape of a tag. Only this package
// knows that encoding.

// encodedName is a name in that shape.
type encodedName struct {
	oci.Ref
	Tag string `json:"tag"`
}

func (e encodedName) String() string { return e.Registry + "/" + e.Repository + ":" + e.Tag }

// form is a prefix by which the tags files of earlier releases tell several rows about one name apart.
type form string

const (
	plainForm   form = ""
	vouchedForm form = "vouch/"     // what is it, whether public or private?
	missingForm form = "manifests/" // is this tag of referrers missing?
)

const (
	referrersPrefix = "referrers/"
	blobPrefix      = "blob/"
)

// missingDigest stands for names.Target.Missing.
var missingDigest = digest.FromString("meshd: no referrers")

func encodeName(n names.Name) encodedName {
	e := encodedName{n.Encoded(), n.Reference()}
	switch n.Kind {
	case names.Blob:
		e.Tag = blobPrefix + e.Tag
	case names.Referrers:
		e.Tag = strings.TrimSuffix(referrersPrefix+e.Tag+"?"+n.Filter, "?")
	}
	return e
}

// decode returns the name, which may be invalid, and its form.
func (e encodedName) decode() (n names.Name, f form) {
	ref, text := e.Decoded(), e.Tag
	if ref.Model {
		return names.TagName(ref, text), plainForm
	}
	for _, prefix := range []form{vouchedForm, missingForm} {
		if rest, ok := strings.CutPrefix(e.Tag, string(prefix)); ok {
			text, f = rest, prefix
		}
	}
	if rest, ok := strings.CutPrefix(text, referrersPrefix); ok {
		subject, filter, _ := strings.Cut(rest, "?")
		return names.Name{Ref: ref, Kind: names.Referrers, Digest: digest.Digest(subject), Filter: filter}, f
	}
	if rest, ok := strings.CutPrefix(text, blobPrefix); ok {
		return names.BlobName(ref, digest.Digest(rest)), f
	}
	if strings.Contains(text, ":") {
		return names.ManifestName(ref, digest.Digest(text)), f
	}
	return names.TagName(ref, text), f
}

// decodeTarget returns what a digest of an earlier release stands for.
func decodeTarget(n names.Name, d digest.Digest) names.Target {
	switch {
	case d == missingDigest:
		return names.Target{Missing: true}
	case n.Model && oci.IsCommit(n.Tag):
		return names.Target{Digest: d, Commit: n.Tag}
	}
	return names.Target{Digest: d}
}
