package names

import (
	"cmp"
	"regexp"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/internal/salted"
)

// Kind says what a Name is about.
type Kind string

// What clients ask for.
const (
	Tag       Kind = "tag" // of an image, or a revision of a model
	Manifest  Kind = "manifest"
	Blob      Kind = "blob"
	Referrers Kind = "referrers"
	file      Kind = "file"  // of a commit of a model
	fileList  Kind = "files" // all responses that describe such a commit
)

// Scopes for which a refusal counts.
const (
	gate       Kind = "gate" // a model as a whole, although single files may be for everybody
	repository Kind = "repository"
	registry   Kind = "registry"
	// forbidden is the repository after a 403, until the registry allows this node something in it.
	// Saved refusals depend on its text.
	forbidden Kind = "unchecked"
)

// Runtime is a client for which mirrors of this host name the tags of a registry. What they say is
// kept apart from what the registry says.
type Runtime = hostmirrors.Runtime

// Name is something that a registry can be asked for.
type Name struct {
	oci.Ref
	Kind    Kind
	Tag     string        // for a model: a branch, tag or commit
	Digest  digest.Digest // of a manifest, a blob, or the subject of referrers
	Filter  string        // the query of a request for referrers
	Runtime Runtime       // set if mirrors of this host may name the tag, or list the referrers
	path    string        // of a file
}

// TagName returns the name of a tag, or of a revision of a model.
func TagName(ref oci.Ref, tag string) Name { return Name{Ref: ref, Kind: Tag, Tag: tag} }

// ManifestName returns the name of the manifest with a digest.
func ManifestName(ref oci.Ref, d digest.Digest) Name {
	return Name{Ref: ref, Kind: Manifest, Digest: d}
}

// BlobName returns the name of the blob with a digest.
func BlobName(ref oci.Ref, d digest.Digest) Name { return Name{Ref: ref, Kind: Blob, Digest: d} }

func partName(ref oci.Ref, p oci.Part) Name {
	if p.Manifest {
		return ManifestName(ref, p.Digest)
	}
	return BlobName(ref, p.Digest)
}

// For returns n with another Runtime.
func (n Name) For(runtime Runtime) Name {
	n.Runtime = runtime
	return n
}

// Reference returns the tag or the digest.
func (n Name) Reference() string { return cmp.Or(n.Tag, n.Digest.String()) }

// String returns the name for logs and errors.
func (n Name) String() string {
	if n.Tag != "" {
		return n.Ref.String() + ":" + n.Tag
	}
	return n.Ref.String() + "@" + n.Digest.String()
}

// scope returns the name of the gate, repository or registry of n.
func (n Name) scope(kind Kind) Name {
	if kind == registry {
		n.Repository = ""
	}
	return Name{Ref: n.Ref, Kind: kind}
}

var (
	filterQuery  = regexp.MustCompile(`^(?:&?artifactType=[\w.%~+-]*)*$`)
	referrersTag = regexp.MustCompile(`^sha256-([0-9a-f]{64})(?:\.[a-z]{1,8})?$`)
)

// Valid reports whether a name from a peer or a file is well-formed. Package hub checks the names
// of models further.
func (n Name) Valid() bool {
	switch {
	case n.Model:
		return n.Kind == Tag && n.Tag != "" && n.Repository != ""
	case n.Registry == "" || !oci.ValidRepository(n.Repository):
		return false
	case n.Kind == Tag:
		return oci.ValidTag(n.Tag)
	}
	if _, err := oci.ParseDigest(n.Digest.String()); err != nil {
		return false
	}
	if n.Kind == Referrers {
		return filterQuery.MatchString(n.Filter)
	}
	return n.Kind == Manifest || n.Kind == Blob
}

// isImage reports whether n names an image or a model, by tag or by digest.
func (n Name) isImage() bool { return n.Kind == Tag || n.Kind == Manifest }

// Subject returns the manifest whose referrers a name is about. Registries without an API for
// referrers keep them in tags such as sha256-HEX.sig.
func (n Name) Subject() (subject Name, ok bool) {
	if m := referrersTag.FindStringSubmatch(n.Tag); m != nil && !n.Model {
		return ManifestName(n.Ref, digest.NewDigestFromEncoded(digest.SHA256, m[1])), true
	}
	return ManifestName(n.Ref, n.Digest), n.Kind == Referrers
}

// isImageTag reports whether n is a tag of an image or a revision of a model. The tags under which
// registries keep referrers are not.
func (n Name) isImageTag() bool {
	_, aboutReferrers := n.Subject()
	return n.Kind == Tag && !aboutReferrers
}

// isFixed reports whether n always stands for the same content.
func (n Name) isFixed() bool {
	return n.Kind == Manifest || n.Kind == Blob || n.Model && oci.IsCommit(n.Tag)
}

// fixedName returns the name of a tag's target that cannot move: its digest, or its commit.
func fixedName(tag Name, t Target) Name {
	if tag.Model {
		return TagName(tag.Ref, t.Commit)
	}
	return ManifestName(tag.Ref, t.Digest)
}

// contentName returns the name of what a client gets if n stands for a target.
func contentName(n Name, t Target) Name {
	switch subject, aboutReferrers := n.Subject(); {
	case n.Kind != Tag && n.Kind != Referrers:
		return n
	case n.Model:
		return fileName(n.Ref, t.Commit, "")
	case aboutReferrers && t.Digest == "":
		return subject
	}
	return ManifestName(n.Ref, t.Digest)
}

// Hash stands for a name or a digest that may be private. It is the same on all nodes and in all runs.
type Hash = salted.Hash

func hashOf(parts ...string) Hash { return salted.Hasher{}.Sum(parts...) }

// Key returns the hash of the name.
func (n Name) Key() Hash {
	return hashOf(string(n.Kind), n.Encoded().Registry, n.Repository, n.Tag, n.Digest.String(), n.Filter, n.path, string(n.Runtime))
}

// Caller is a client's credentials together with the repository that it wants to read.
type Caller struct {
	Ref  oci.Ref
	Auth string // the client's Authorization header, or anonymous
}

// anonymous is the Authorization header of a client without credentials.
const anonymous = ""

// Anonymous returns the same caller without credentials.
func (c Caller) Anonymous() Caller { return Caller{Ref: c.Ref} }
