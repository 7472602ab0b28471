package file

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Signed reports whether the URL seems to be valid for a short time only, by the names that storage servers
// use for that in its query.
func (r Request) Signed() bool {
	for name := range r.URL.Query() {
		name = strings.ToLower(name)
		if strings.Contains(name, "signature") || strings.Contains(name, "expires") || name == "sig" {
			return true
		}
	}
	return false
}

// signatureNames are the query parameters, in lower case, with which S3, CloudFront, Google Cloud
// Storage and Azure sign a URL. So are all that begin with "x-amz-" or "x-goog-".
var signatureNames = strings.Fields(`
	awsaccesskeyid expires googleaccessid key-pair-id policy signature
	se sig sip ske skoid sks skt sktid skv sp spr sr srt ss st sv`)

// signature returns the query parameters that are known to belong to the signature of a signed URL.
// Any other parameter may choose the file.
func (r Request) signature() (names []string) {
	if !r.Signed() {
		return nil
	}
	for name := range r.URL.Query() {
		lower := strings.ToLower(name)
		if slices.Contains(signatureNames, lower) || strings.HasPrefix(lower, "x-amz-") || strings.HasPrefix(lower, "x-goog-") {
			names = append(names, name)
		}
	}
	return names
}

// Expires returns when a signed URL stops being valid. ok is false unless its query says so in the
// way of S3, CloudFront, Google Cloud Storage or Azure.
func (r Request) Expires() (at time.Time, ok bool) {
	q := r.URL.Query()
	for _, prefix := range []string{"X-Amz-", "X-Goog-"} {
		if signed, err := time.Parse("20060102T150405Z", q.Get(prefix+"Date")); err == nil {
			seconds, err := strconv.ParseInt(q.Get(prefix+"Expires"), 10, 32)
			return signed.Add(time.Duration(seconds) * time.Second), err == nil
		}
	}
	if unix, err := strconv.ParseInt(q.Get("Expires"), 10, 64); err == nil {
		return time.Unix(unix, 0), true
	}
	at, err := time.Parse(time.RFC3339, q.Get("se"))
	return at, err == nil
}
