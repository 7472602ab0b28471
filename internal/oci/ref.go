// Package oci has what all parts of meshd need to know of the OCI specifications: references (ref.go),
// manifests (manifest.go, summary.go), media types (mediatype.go) and the errors of registries
// (errors.go). It does no I/O.
package oci

import (
	"cmp"
	_ "crypto/sha256" // for digests
	_ "crypto/sha512"
	"regexp"
	"strings"

	"github.com/opencontainers/go-digest"
)

const (
	// DockerHub is the canonical name of Docker Hub.
	DockerHub = "docker.io"
	// ModelHub is the name of the hub for models and datasets, in the configuration too.
	ModelHub = "huggingface.co"
	// EncodedModelHub stands for ModelHub in files and messages, which have no field for Ref.Model. No
	// host can have this name (RFC 6761).
	EncodedModelHub = "hub.file.invalid"
)

// maxRepository is the maximum length of a repository's name in bytes.
const maxRepository = 255

// Ref names a repository.
type Ref struct {
	Registry   string `json:"registry"`   // as in an image reference: "docker.io", "harbor.example:8443"
	Repository string `json:"repository"` // as in the API's paths: "library/alpine", "models/OWNER/NAME"
	// Model is set for models and datasets. The hub is also an OCI registry, whose repositories are others.
	Model bool `json:"-"`
}

// ModelRef returns the reference for models/OWNER/NAME, datasets/OWNER/NAME or spaces/OWNER/NAME.
func ModelRef(repository string) Ref {
	return Ref{Registry: ModelHub, Repository: repository, Model: true}
}

// String returns REGISTRY/REPOSITORY. A model has the name of its page at the hub.
func (r Ref) String() string {
	if r.Model {
		return r.Registry + "/" + strings.TrimPrefix(r.Repository, "models/")
	}
	return r.Registry + "/" + r.Repository
}

// Encoded returns the reference as files and messages have it.
func (r Ref) Encoded() Ref {
	if r.Model {
		return Ref{Registry: EncodedModelHub, Repository: r.Repository}
	}
	return r
}

// Decoded is the inverse of Encoded.
func (r Ref) Decoded() Ref {
	if r.Registry == EncodedModelHub {
		return ModelRef(r.Repository)
	}
	return r
}

// Canonical returns the name of a registry in lower case, and docker.io for all names of Docker Hub.
func Canonical(registry string) string {
	switch registry = strings.ToLower(registry); registry {
	case "index.docker.io", "registry-1.docker.io", "registry.hub.docker.com":
		return DockerHub
	}
	return registry
}

// repositoryName is the grammar of distribution-spec 1.1, with capitals besides: registries of AI
// models have them in their names.
var repositoryName = regexp.MustCompile(`^[a-zA-Z0-9]+((\.|_|__|-+)[a-zA-Z0-9]+)*(/[a-zA-Z0-9]+((\.|_|__|-+)[a-zA-Z0-9]+)*)*$`)

// ValidRepository reports whether a name is within the grammar and not too long.
func ValidRepository(name string) bool {
	return len(name) <= maxRepository && repositoryName.MatchString(name)
}

var tagName = regexp.MustCompile(`^[a-zA-Z0-9_][a-zA-Z0-9._-]{0,127}$`)

// ValidTag reports whether a tag is within the grammar.
func ValidTag(tag string) bool { return tagName.MatchString(tag) }

// ParseDigest accepts the digests that the store supports: sha256 and sha512 in lower case. It avoids
// Digest.Validate, whose regular expression takes as long as parsing the JSON around a digest.
func ParseDigest(s string) (digest.Digest, error) {
	algorithm, hex, _ := strings.Cut(s, ":")
	isSupported := algorithm == "sha256" && len(hex) == 64 || algorithm == "sha512" && len(hex) == 128
	if !isSupported || !isHex(hex) {
		return "", ErrDigest
	}
	return digest.Digest(s), nil
}

func isHex(s string) bool { return strings.Trim(s, "0123456789abcdef") == "" }

// IsCommit reports whether the revision of a model is the name of a commit.
func IsCommit(revision string) bool {
	return len(revision) == 40 && isHex(revision)
}

// Image names an image by tag, digest or both. With both, the digest counts. The Tag of a model is
// its revision.
type Image struct {
	Ref
	Tag    string
	Digest digest.Digest
}

// ModelScheme begins the name of a model or dataset: hf://OWNER/NAME[@REVISION], hf://datasets/OWNER/NAME.
const ModelScheme = "hf://"

// String returns the full name, with its registry.
func (i Image) String() string {
	s := i.Ref.String()
	if i.Model {
		s = ModelScheme + strings.TrimPrefix(i.Repository, "models/") + "@" + i.Tag
	} else if i.Tag != "" {
		s += ":" + i.Tag
	}
	if i.Digest != "" {
		s += "@" + i.Digest.String()
	}
	return s
}

// Reference returns the digest, or else the tag.
func (i Image) Reference() string { return cmp.Or(i.Digest.String(), i.Tag) }
