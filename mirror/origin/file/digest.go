package file

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"strings"

	"github.com/opencontainers/go-digest"
)

// digestHeader is a header in which servers name the SHA-256 of a file.
type digestHeader struct {
	name string
	// listed means that the header is a list of ALGORITHM=VALUE.
	listed bool
	// valid reports whether the header of this response is about the bytes of the whole file.
	valid func(*http.Response) bool
}

// digestHeaders has the headers that count, the most reliable one first. A Client asks for none of
// them: S3 refuses a signed URL if the request has x-amz-checksum-mode and the signature does not.
var digestHeaders = []digestHeader{
	{"Repr-Digest", true, hasContent},           // RFC 9530
	{"Digest", true, hasContent},                // RFC 3230
	{"X-Checksum-Sha256", false, isPlain},       // Artifactory
	{"X-Linked-Etag", false, isPlain},           // the hub for models, in a redirect
	{"Docker-Content-Digest", false, isPlain},   // registries
	{"X-Amz-Checksum-Sha256", false, isOnePart}, // S3
	{"Content-Digest", true, isWhole},           // RFC 9530
}

func hasContent(resp *http.Response) bool {
	return resp.StatusCode == http.StatusOK || resp.StatusCode == http.StatusPartialContent
}

// isPlain reports whether a response is neither compressed nor an error. It may be a redirect.
func isPlain(resp *http.Response) bool {
	return resp.StatusCode < http.StatusBadRequest && resp.Header.Get("Content-Encoding") == ""
}

func isWhole(resp *http.Response) bool { return resp.StatusCode == http.StatusOK }

// isOnePart reports whether S3's checksum is that of the content. For an upload in parts, it is a
// hash of their hashes. S3 marks that with a suffix, which it omits if a range is requested.
func isOnePart(resp *http.Response) bool {
	composite := resp.Header.Get("X-Amz-Checksum-Type") == "COMPOSITE"
	return isWhole(resp) && isPlain(resp) && !composite && resp.Request.Header.Get("Range") == ""
}

// digestOf returns the SHA-256 that a response, or a redirect before it, names for the file. It
// returns "" if there is none.
func digestOf(last *http.Response) digest.Digest {
	for resp := last; resp != nil; resp = resp.Request.Response {
		for _, h := range digestHeaders {
			if d := h.find(resp.Header); d != "" && h.valid(resp) {
				return d
			}
		}
		if !isPlain(last) {
			break // a redirect does not know how its target is compressed
		}
	}
	return ""
}

// find returns the digest in the header, or "".
func (h digestHeader) find(in http.Header) digest.Digest {
	if !h.listed {
		return parseSHA256(in.Get(h.name))
	}
	for _, element := range listOf(in, h.name) {
		if algorithm, value, _ := strings.Cut(element, "="); strings.EqualFold(algorithm, "sha-256") {
			value, _, _ = strings.Cut(value, ";")
			return parseSHA256(value)
		}
	}
	return ""
}

// parseSHA256 reads a SHA-256 in hex or base64. It returns "" for any other text, and for the hash
// of no bytes, which may only describe the body of a response to a HEAD.
func parseSHA256(text string) digest.Digest {
	text = strings.TrimPrefix(strings.Trim(text, `:"`), "sha256:")
	sum, err := hex.DecodeString(text)
	if err != nil {
		sum, err = base64.StdEncoding.DecodeString(text)
	}
	if err != nil || len(sum) != sha256.Size || [sha256.Size]byte(sum) == sha256.Sum256(nil) {
		return ""
	}
	return digest.NewDigestFromBytes(digest.SHA256, sum)
}
