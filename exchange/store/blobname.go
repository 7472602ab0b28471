package store

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
)

// CheckName returns an error for a text that cannot be the name of a blob in the store. A name that
// passes has only lower-case hex after its algorithm, so it cannot lead out of the directory.
func CheckName(name digest.Digest) error { return checkDigest(name) }

func checkDigest(d digest.Digest) error {
	d, _ = Content(d)
	algorithm, encoded, _ := strings.Cut(string(d), ":")
	a := digest.Algorithm(algorithm)
	if slices.Contains(algorithms, a) && len(encoded) == 2*a.Size() && !strings.ContainsFunc(encoded, isNotHex) {
		return nil
	}
	if err := d.Validate(); err != nil && !errors.Is(err, digest.ErrDigestUnsupported) { // too slow for valid names
		return fmt.Errorf("digest %q: %w: %w", d, ErrInvalid, err)
	}
	return fmt.Errorf("digest %q: %w", d, ErrUnsupported)
}

// A blob is named by its registry and its digest. So what one registry allows or sends has no effect
// on the copy of another registry. The name is "sha512:" and these bytes in hex:
//
//	bytes  0 to 15   scopeMark, which no SHA-512 begins with (1 in 2^128)
//	bytes 16 to 31   the start of SHA-256(scopeSalt, registry)
//	the rest         the digest that the bytes must have: 32 bytes of sha256, or 64 of sha512
//
// Whoever stores or forwards the blob can therefore verify its bytes from the name alone. Both texts
// are a part of the format on disk, and are used for public blobs too.
const (
	scopeMark = "meshd private 1."
	scopeSalt = "meshd private blob\x00"
	scopeSize = 16
)

var scopedPrefix = string(digest.SHA512) + ":" + hex.EncodeToString([]byte(scopeMark))

// Scoped returns the name of the blob d of a registry. registry is HOST or HOST:PORT in its
// canonical spelling. It refuses a d that is a name itself, so that a client cannot use one.
func Scoped(registry string, d digest.Digest) (digest.Digest, error) {
	if _, scoped := Content(d); scoped || IsFile(d) {
		return "", fmt.Errorf("digest %q: %w", d, ErrInvalid)
	}
	if err := checkDigest(d); err != nil {
		return "", err
	}
	scope := sha256.Sum256([]byte(scopeSalt + registry))
	return digest.Digest(scopedPrefix + hex.EncodeToString(scope[:scopeSize]) + d.Encoded()), nil
}

// Name returns the name of a blob or a file of a registry. d may be a name that File has made.
func Name(registry string, d digest.Digest) (digest.Digest, error) {
	if IsFile(d) {
		return d, nil
	}
	return Scoped(registry, d)
}

// Sibling returns the name of the blob d in the registry of another name. It returns "" if Scoped
// has not made that name, or would refuse d.
func Sibling(name, d digest.Digest) digest.Digest {
	content, scoped := Content(name)
	if _, err := Scoped("", d); err != nil || !scoped {
		return ""
	}
	return digest.Digest(strings.TrimSuffix(string(name), content.Encoded()) + d.Encoded())
}

// Content returns the digest that the bytes of a blob must have: the one inside a name made by
// Scoped, else d itself.
func Content(d digest.Digest) (content digest.Digest, scoped bool) {
	rest, ok := strings.CutPrefix(string(d), scopedPrefix)
	if !ok || strings.ContainsFunc(rest, isNotHex) {
		return d, false
	}
	for _, a := range algorithms {
		if len(rest) == 2*(scopeSize+a.Size()) {
			return digest.Digest(string(a) + ":" + rest[2*scopeSize:]), true
		}
	}
	return d, false
}

func isNotHex(r rune) bool { return (r < '0' || r > '9') && (r < 'a' || r > 'f') }

// The digest of a file is unknown until it was read to its end. Its name therefore identifies one
// version of one file instead. Each piece is verified against the hash and proof given by the node
// that read it from the origin; Partial.Root combines these hashes into one. The name has the
// form of a sha512 digest, so it can be used wherever a digest can:
//
//	bytes  0 to 15   fileMark, which no SHA-512 begins with (1 in 2^128)
//	bytes 16 to 63   SHA-384 of the text that identifies this version
const fileMark = "meshd file    1."

var filePrefix = string(digest.SHA512) + ":" + hex.EncodeToString([]byte(fileMark))

// File returns the name of the file version that identity describes.
func File(identity []byte) digest.Digest {
	sum := sha512.Sum384(identity)
	return digest.Digest(filePrefix + hex.EncodeToString(sum[:]))
}

// IsFile reports whether d has the form of a name made by File.
func IsFile(d digest.Digest) bool {
	return strings.HasPrefix(string(d), filePrefix) && d.Validate() == nil
}
