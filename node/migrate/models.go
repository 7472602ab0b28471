package migrate

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/hub"
)

// The files of a model had these names, and its list of files has them too:
//
//	        public                 private
//	large   its digest             store.Scoped(privateHub, digest)
//	small   smallFileName(false)   smallFileName(true)
//
// Today a large file is named like a layer of oci.EncodedModelHub, and a small one always has the
// public name.

const privateHub = "private." + oci.EncodedModelHub

func smallFileName(private bool, gitName string, size int64) digest.Digest {
	return store.File(fmt.Appendf(nil, "hub pack 1, private: %v\n%s %d\n", private, gitName, size))
}

func isAtHub(name digest.Digest) bool { return isAtAny([]string{oci.EncodedModelHub}, name) }

// addLargePrivateFile adds the move of a blob that is a large private file.
func (p planner) addLargePrivateFile(old digest.Digest) {
	if content, scoped := store.Content(old); scoped && isAtAny([]string{privateHub}, old) {
		name, _ := store.Scoped(oci.EncodedModelHub, content)
		p.moves.Add(old, name, false)
	}
}

// addModelFiles adds the moves of the files in a list.
func (p planner) addModelFiles(list oci.Manifest, public bool) {
	for _, file := range list.Layers {
		if name, err := store.Scoped(oci.EncodedModelHub, file.Digest); err == nil {
			p.addBlob(name, public)
		} else if store.IsFile(file.Digest) {
			p.addSmallFile(file, public)
		}
	}
}

func (p planner) addSmallFile(file v1.Descriptor, public bool) {
	var said []struct {
		GitName string `json:"blobId"`
	}
	if json.Unmarshal([]byte(file.Annotations["meshd.files"]), &said) != nil || len(said) != 1 {
		return
	}
	name := smallFileName(false, said[0].GitName, file.Size)
	switch {
	case file.Digest == smallFileName(true, said[0].GitName, file.Size):
		p.moves.Add(file.Digest, name, false)
	case file.Digest == name && public:
		p.moves.Add(name, name, true)
	}
}

// maxSmallFile is more than the hub allows for a file without a SHA-256.
const maxSmallFile = 16 << 20

// addIfSmallPrivateFile recognizes a small private file by its content, because a private model that
// was only pulled has no stored list.
func (p planner) addIfSmallPrivateFile(file store.Info) {
	if file.Size > maxSmallFile || file.Public {
		return
	}
	b, err := p.store.Peek(file.Digest)
	if err != nil {
		return
	}
	defer b.Close()
	data, err := io.ReadAll(io.NewSectionReader(b, 0, b.Size()))
	if gitName := hub.GitName(data); err == nil && file.Digest == smallFileName(true, gitName, file.Size) {
		p.moves.Add(file.Digest, smallFileName(false, gitName, file.Size), false)
	}
}

// modelFileName returns the new name of a file whose old name was no plain digest. The list of
// its model must have been added.
func (p planner) modelFileName(old digest.Digest) digest.Digest {
	p.addLargePrivateFile(old)
	for name := range p.moves[old] { // it has at most one
		return name
	}
	return old
}
