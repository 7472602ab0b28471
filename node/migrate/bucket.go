package migrate

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/atomicfile"
)

// BucketNames remembers the public blobs that old records have named for registries that are not
// listed. A bucket keeps its old objects under their digests, so that is needed for good. The file has
// one name on each line.
type BucketNames struct {
	path    string
	names   map[digest.Digest]bool // does not change once the store is open
	unsaved bool
}

// ReadBucketNames reads the file at path. Without it, the seed reads those blobs from their registries.
func ReadBucketNames(path string) *BucketNames {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("cannot read the names of old blobs in the bucket", "err", err)
	}
	b := &BucketNames{path: path, names: make(map[digest.Digest]bool)}
	for name := range strings.FieldsSeq(string(text)) {
		b.names[digest.Digest(name)] = true
	}
	return b
}

func (b *BucketNames) has(name digest.Digest) bool { return b.names[name] }

func (b *BucketNames) add(moves store.Moves, listed []string) {
	for from, names := range moves {
		for to, public := range names {
			isNew := to != from && !b.names[to]
			if public && isNew && !isAtAny(listed, to) {
				b.names[to] = true
				b.unsaved = true
			}
		}
	}
}

// save writes the file if it has changed, and reports whether it is up to date.
func (b *BucketNames) save() bool {
	if !b.unsaved {
		return true
	}
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(b.names)) {
		text = append(append(text, name...), '\n')
	}
	err := atomicfile.Write(b.path, text, 0o600)
	if err != nil {
		log.Warnw("cannot save the names of old blobs in the bucket", "err", err)
	}
	b.unsaved = err != nil
	return err == nil
}
