package oci

import (
	"bytes"
	"encoding/json/jsontext"
	"strings"
)

const (
	// MaxEntries is how many layers, blobs and manifests a manifest may list. A parsed entry takes
	// 120 bytes of memory, even if its text is only {}. More than MaxEntries entries with digests
	// do not fit into 4 MiB, so the limit refuses only broken manifests.
	MaxEntries = 50_000
	// shortestEntry is the length of an entry that has nothing but a digest.
	shortestEntry = len(`{"digest":"sha256:"}`) + 64
)

// CheckEntries returns a TooLargeError if a manifest has too many entries. It keeps none of them in
// memory. Lists of referrers and of a model's files may be longer than 4 MiB. They may have as many
// entries as there is room for digests.
func CheckEntries(data []byte) error {
	limit := max(MaxEntries, len(data)/shortestEntry)
	if len(data) > 2*limit && countEntries(data, limit) > limit { // "0," is the least text
		return TooLargeError{Limit: int64(limit), Entries: true}
	}
	return nil
}

// countEntries counts the entries of a manifest, and stops beyond the limit or at invalid JSON. Like
// ParseManifest, it reads repeated fields and ignores the case of their names.
func countEntries(data []byte, limit int) (count int) {
	dec := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if start, err := dec.ReadToken(); err != nil || start.Kind() != '{' {
		return 0
	}
	for {
		name, err := dec.ReadToken()
		if err != nil || name.Kind() != '"' {
			return count
		}
		if !isListOfEntries(name.String()) || dec.PeekKind() != '[' {
			if dec.SkipValue() != nil {
				return count
			}
			continue
		}
		_, _ = dec.ReadToken() // the bracket that PeekKind has seen
		for dec.PeekKind() != ']' {
			if count > limit || dec.SkipValue() != nil {
				return count
			}
			count++
		}
		_, _ = dec.ReadToken() // as above
	}
}

func isListOfEntries(field string) bool {
	return strings.EqualFold(field, "layers") || strings.EqualFold(field, "blobs") || strings.EqualFold(field, "manifests")
}
