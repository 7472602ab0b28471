package hub

import (
	"crypto/sha1" //nolint:gosec // git names its blobs so
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// entry is a file of a commit.
type entry struct {
	path string
	size int64
	// tag is the name that clients keep the file under: the SHA-256 of the content of a large file,
	// and else the file's name in git, a SHA-1.
	tag string
	// git and pointer are set for large files, for which git stores only a pointer file. git is
	// the name of that pointer in git, and pointer is its size.
	git     string
	pointer int64
	// proven means that tag is known to be a hash of the content as above, because the hub has
	// listed it, or openHub has sent it as an ETag. The ETags of other hubs look the same, but
	// caches make them in other ways.
	proven bool
	// at is where the hub has redirected a question about the file to; "" if that is unknown.
	at string
}

// large reports whether the file has a SHA-256.
func (e entry) large() bool { return len(e.tag) == 64 }

// snapshot has the files of a commit, by path.
type snapshot struct {
	commit   string
	files    []entry
	complete bool // these are all
}

// repositoryInfo is the part of the hub's answer about a repository that matters here.
type repositoryInfo struct {
	SHA     string          `json:"sha"`
	Private bool            `json:"private"`
	Gated   json.RawMessage `json:"gated"` // false, "auto" or "manual"
	Files   []sibling       `json:"siblings"`
}

// audience returns who may read the files.
func (i repositoryInfo) audience() names.Audience {
	switch {
	case i.Private:
		return names.Private
	case i.gated():
		return names.Gated
	}
	return names.Everybody
}

// gated reports whether the hub gives most files only to those who have accepted some terms.
func (i repositoryInfo) gated() bool {
	gated := string(i.Gated)
	return gated != "" && gated != "false" && gated != "null"
}

// branchList is the hub's answer about the branches and tags of a repository.
type branchList struct {
	Branches []branch `json:"branches"`
	Converts []branch `json:"converts"`
	Tags     []branch `json:"tags"`
}

type branch struct {
	Name   string `json:"name"`
	Ref    string `json:"ref"`
	Commit string `json:"targetCommit"`
}

// sibling is a file in the answer about a repository.
type sibling struct {
	Name   string `json:"rfilename"`
	Size   *int64 `json:"size,omitempty"`
	BlobID string `json:"blobId,omitempty"`
	LFS    *lfs   `json:"lfs,omitempty"`
}

// lfs describes a large file. Its SHA-256 is in one of the first two fields.
type lfs struct {
	SHA256  string `json:"sha256,omitempty"` // in a sibling
	OID     string `json:"oid,omitempty"`    // in a treeEntry
	Size    int64  `json:"size"`
	Pointer int64  `json:"pointerSize"`
}

var errAnswer = errors.New("invalid answer from the hub")

// entry returns the file, if its size and name are known.
func (f sibling) entry() (e entry, ok bool) {
	e = entry{path: f.Name, tag: f.BlobID, size: -1, proven: true}
	if f.Size != nil {
		e.size = *f.Size
	}
	if f.LFS != nil {
		e.git, e.tag, e.size, e.pointer = f.BlobID, f.LFS.SHA256, f.LFS.Size, f.LFS.Pointer
	}
	return e, e.valid()
}

// sibling is the inverse of sibling.entry.
func (e entry) sibling() sibling {
	f := sibling{Name: e.path, Size: &e.size, BlobID: e.tag}
	if e.large() {
		f.BlobID, f.LFS = e.git, &lfs{SHA256: e.tag, Size: e.size, Pointer: e.pointer}
	}
	return f
}

// treeEntry is a file or directory in the hub's listings.
type treeEntry struct {
	Type string `json:"type"`
	OID  string `json:"oid"`
	Size int64  `json:"size"`
	LFS  *lfs   `json:"lfs,omitempty"`
	Path string `json:"path"`
}

// entry returns the file, if it is one.
func (t treeEntry) entry() (e entry, ok bool) {
	e = entry{path: t.Path, tag: t.OID, size: t.Size, proven: true}
	if t.LFS != nil {
		e.git, e.tag, e.size, e.pointer = t.OID, t.LFS.OID, t.LFS.Size, t.LFS.Pointer
	}
	return e, t.Type == "file" && e.valid()
}

// listed is the inverse of treeEntry.entry.
func (e entry) listed() treeEntry {
	t := treeEntry{Type: "file", OID: e.tag, Size: e.size, Path: e.path}
	if e.large() {
		t.OID, t.LFS = e.git, &lfs{OID: e.tag, Size: e.size, Pointer: e.pointer}
	}
	return t
}

// valid reports whether the entry has a size and a well-formed hash, and a path that stays within
// the commit.
func (e entry) valid() bool {
	return fs.ValidPath(e.path) && e.path != "." && e.size >= 0 && (oci.IsCommit(e.tag) || isSHA256(e.tag)) && (e.git == "" || oci.IsCommit(e.git))
}

func isSHA256(s string) bool {
	return len(s) == 64 && strings.Trim(s, "0123456789abcdef") == ""
}

// GitName returns the name of a blob in git.
func GitName(data []byte) string {
	h := sha1.New() //nolint:gosec // git names its blobs so
	fmt.Fprintf(h, "blob %d\x00", len(data))
	h.Write(data)
	return hex.EncodeToString(h.Sum(nil))
}
