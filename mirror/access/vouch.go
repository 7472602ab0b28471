package access

import (
	"regexp"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

const (
	// A trusted node's word counts for manifestWordTTL for the manifests of an image, and for
	// blobWordTTL for its blobs, which a pull may request much later.
	manifestWordTTL = time.Minute
	blobWordTTL     = time.Hour
)

// Word is what a trusted node has said about an image in the registry's place.
type Word struct {
	From    string // the node's peer id
	At      time.Time
	Until   time.Time // when the node is expected to stop giving it; zero while the image is pinned or kept
	Private bool      // the mesh has the image under its private names
	Pinned  bool      // it counts after a 404 too
}

type wordKey struct {
	ref    oci.Ref
	digest digest.Digest
}

// partWord is a Word about one manifest or blob.
type partWord struct {
	Word
	size int64
}

// compileVouch returns an expression for Config.Vouch. Without patterns it matches no repository.
func compileVouch(patterns []string) *regexp.Regexp {
	var all []string
	for _, p := range patterns {
		registry, repository, _ := strings.Cut(p, "/")
		all = append(all, regexp.QuoteMeta(oci.Canonical(registry))+"/"+strings.ReplaceAll(regexp.QuoteMeta(repository), `\*`, ".*"))
	}
	return regexp.MustCompile("^(?:" + strings.Join(all, "|") + ")$")
}

// Vouches reports whether the operator vouches for a repository.
func (a *Rules) Vouches(ref oci.Ref) bool {
	return a.vouch.MatchString(ref.Registry + "/" + ref.Repository)
}

// MayVouch reports whether trusted nodes may answer a question that the registry has answered with
// err. A 429 does not count, because clients can provoke it.
func (a *Rules) MayVouch(ref oci.Ref, err error) bool {
	return err != nil && a.Vouches(ref) && (oci.IsGone(err) || oci.IsOutage(err) && !oci.IsLimit(err))
}

// Vouched takes a trusted node's word that a manifest is in a repository.
func (a *Rules) Vouched(ref oci.Ref, m Manifest, w Word) {
	a.words.Add(wordKey{ref, m.Digest}, partWord{w, m.Size})
	for _, p := range m.Parts {
		a.words.Add(wordKey{ref, p.Digest}, partWord{w, p.Size})
	}
}

// VouchedManifest returns the word by which everybody may read a manifest after the registry's err.
func (a *Rules) VouchedManifest(ref oci.Ref, d digest.Digest, err error) (Word, bool) {
	w, ok := a.word(ref, d, err, manifestWordTTL)
	return w.Word, ok
}

// VouchedBlob returns a grant if everybody may read a blob after the registry's err, else err.
func (a *Rules) VouchedBlob(ref oci.Ref, d digest.Digest, err error) (Grant, error) {
	w, ok := a.word(ref, d, err, blobWordTTL)
	if !ok {
		return Grant{}, err
	}
	return Grant{At: w.At, Size: w.size, Word: &w.Word, public: true}, nil
}

func (a *Rules) word(ref oci.Ref, d digest.Digest, err error, ttl time.Duration) (partWord, bool) {
	w, ok := a.words.Get(wordKey{ref, d})
	return w, ok && a.MayVouch(ref, err) && (w.Pinned || !oci.IsGone(err)) && time.Since(w.At) < ttl
}
