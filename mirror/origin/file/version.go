package file

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
)

// maxValidator is the maximum length of an ETag in bytes. A longer one is ignored.
const maxValidator = 256

// Version identifies one version of a file by the validators and the length that the origin sends.
type Version struct {
	ETag     string // quoted; "" if there is no strong one
	Modified string // Last-Modified; "" if there is an ETag, or the date is too recent to be reliable
	Size     int64  // bytes; -1 if the origin does not tell
	// Digest is the SHA-256 in the origin's headers, "" if there is none. Some responses about a
	// version may have it, and others not.
	Digest digest.Digest
}

// Strong reports whether parts of the version can be read separately, as the package comment
// explains.
func (v Version) Strong() bool { return v.ETag != "" || v.Modified != "" && v.Size >= 0 }

// isKnown reports whether the version can be told from others.
func (v Version) isKnown() bool { return v.Strong() || v.Digest != "" }

// versionOf returns the version of the file that the response to a GET or HEAD describes. size is
// the length of the whole file.
func versionOf(resp *http.Response, size int64) Version {
	v := validatorsOf(resp.Header, size)
	v.Digest = digestOf(resp)
	return v
}

// validatorsOf returns a version without its digest.
func validatorsOf(h http.Header, size int64) Version {
	v := Version{Size: size}
	if tag := h.Get("ETag"); strongTag(tag) {
		v.ETag = tag
		return v
	}
	modified, err := http.ParseTime(h.Get("Last-Modified"))
	if err != nil {
		return v
	}
	if date, err := http.ParseTime(h.Get("Date")); err == nil && date.Sub(modified) >= time.Second {
		v.Modified = h.Get("Last-Modified")
	}
	return v
}

// strongTag reports whether s is a strong ETag (RFC 9110, 8.8.3).
func strongTag(s string) bool {
	if len(s) < 2 || len(s) > maxValidator || s[0] != '"' || s[len(s)-1] != '"' {
		return false
	}
	for _, c := range []byte(s[1 : len(s)-1]) {
		if c <= ' ' || c == '"' || c == 0x7f {
			return false
		}
	}
	return true
}

// Check returns an error unless the version, which a peer has sent, is well-formed.
func (v Version) Check() error {
	switch {
	case v.ETag != "" && !strongTag(v.ETag):
		return errors.New("version: invalid ETag")
	case v.Modified != "":
		if _, err := http.ParseTime(v.Modified); err != nil || v.ETag != "" {
			return errors.New("version: invalid Last-Modified")
		}
	}
	return nil
}

// same reports whether two versions have equal validators, and equal lengths and digests where
// both have them.
func (v Version) same(o Version) bool {
	sameSize := v.Size == o.Size || v.Size < 0 || o.Size < 0
	return v.ETag == o.ETag && v.Modified == o.Modified && sameSize && !v.contradicts(o)
}

// contradicts reports whether two versions have different digests.
func (v Version) contradicts(o Version) bool {
	return v.Digest != "" && o.Digest != "" && v.Digest != o.Digest
}

// Tag returns an ETag, without quotes, for a version. It is a hash of the Identity and does not
// reveal it.
func (r Request) Tag(v Version, h *Hasher) string {
	sum := sha256.Sum256(append([]byte("meshd tag 2\n"), r.Identity(v, h)...))
	return hex.EncodeToString(sum[:16])
}

// Identity returns the text whose hash names a version in the mesh. Two requests have the same
// identity if they name the same file with the same headers, and the origin reported the same
// validators, length and digest.
func (r Request) Identity(v Version, h *Hasher) []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "meshd file 1\n%s\n%s\n%s\n%d\n", r.canonicalURL(), v.ETag, v.Modified, v.Size)
	if v.Digest != "" {
		fmt.Fprintln(&b, v.Digest)
	}
	if r.Private() {
		b.WriteString(hex.EncodeToString(h.sum(r)))
	}
	return []byte(b.String())
}

// Source is the Identity of all versions of a file. It ignores the signature of a signed URL, so it
// needs a digest beside it to name a content.
func (r Request) Source(h *Hasher) []byte {
	r.Filter = slices.Concat(r.Filter, r.signature())
	return r.Identity(Version{}, h)
}
