package reads

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// ID identifies one read of a version of a file. The zero value means no read.
type ID uint64

// unnumbered is the read that was stored before reads had IDs, under the name of its version.
const unnumbered ID = 1

func newID() ID {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return ID(binary.BigEndian.Uint64(b[:]) | 1<<63)
}

// Name returns the name of the blob that has a read. version is a name that store.File has made.
func Name(version digest.Digest, read ID) digest.Digest {
	if read == unnumbered {
		return version
	}
	return store.File(fmt.Appendf(nil, "read %d of %s", read, version))
}

// hashed is a SHA-256 in hex.
type hashed string

// keyOf returns what nodes call a version in questions. Its name would give access to the file.
func keyOf(version digest.Digest) hashed { return hashOf("reads of ", version, nil) }

func hashOf(purpose string, version digest.Digest, data []byte) hashed {
	sum := sha256.Sum256(append([]byte(purpose+version.String()), data...))
	return hashed(hex.EncodeToString(sum[:]))
}

// result says which content a complete read has had.
type result struct {
	Read    ID     `json:"read"`
	Content hashed `json:"content"`
}

// resultOf returns the result of a read. Only nodes that know the version can compare it with a
// guess.
func resultOf(version digest.Digest, read ID, root store.Hash) result {
	return result{read, hashOf("content of ", version, root[:])}
}

// maxResults is how many results of one version are remembered.
const maxResults = 8

// results are those of one version, the latest last.
type results []result

// with returns a copy that also has more results.
func (rs results) with(more ...result) results {
	all := slices.Clone(rs)
	for _, r := range more {
		if len(r.Content) == 2*sha256.Size && !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	return all[max(len(all)-maxResults, 0):]
}

// hasEnded reports whether some node has all of a read.
func (rs results) hasEnded(read ID) bool {
	return slices.ContainsFunc(rs, func(r result) bool { return r.Read == read })
}

// confirms reports whether another read has had the same content.
func (rs results) confirms(r result) bool {
	return slices.ContainsFunc(rs, func(o result) bool { return o.Read != r.Read && o.Content == r.Content })
}

// confirmed returns the content of a read, if another read has confirmed it. Nodes that have each
// read a piece from the server may have different contents of one read, which then has none.
func (rs results) confirmed(read ID) (content hashed, ok bool) {
	own := slices.DeleteFunc(slices.Clone(rs), func(r result) bool { return r.Read != read })
	if len(own) != 1 || !rs.confirms(own[0]) {
		return "", false
	}
	return own[0].Content, true
}

// agree reports whether two reads have the same confirmed content.
func (rs results) agree(a, b ID) bool {
	first, ok := rs.confirmed(a)
	second, _ := rs.confirmed(b)
	return ok && first == second
}
