package store

import (
	"path/filepath"

	"github.com/opencontainers/go-digest"
)

const (
	metaExt        = ".meta"
	journalExt     = ".journal"
	checkpointsExt = ".checkpoints"
	tempExt        = ".tmp"
)

// algorithms are the digest algorithms that blobs may have.
var algorithms = []digest.Algorithm{digest.SHA256, digest.SHA512}

// paths returns the names of the files under the store's directory.
type paths struct{ root string }

func (p paths) lock() string { return filepath.Join(p.root, "lock") }

func (p paths) pins() string { return filepath.Join(p.root, "pins") }

func (p paths) index() string { return filepath.Join(p.root, "index") }

func (p paths) uses() string { return filepath.Join(p.root, "uses") }

func (p paths) blobs(a digest.Algorithm) string { return filepath.Join(p.root, "blobs", string(a)) }

func (p paths) partials(a digest.Algorithm) string {
	return filepath.Join(p.root, "partial", string(a))
}

func (p paths) trash() string { return filepath.Join(p.root, "trash") }

func (p paths) blob(d digest.Digest) string {
	return filepath.Join(p.blobs(d.Algorithm()), d.Encoded())
}

func (p paths) meta(d digest.Digest) string { return p.blob(d) + metaExt }

func (p paths) allStates() string { return filepath.Join(p.root, "states") }

func (p paths) states(d digest.Digest) string {
	return filepath.Join(p.allStates(), d.Encoded()+"."+string(d.Algorithm()))
}

func (p paths) checkpoints(d digest.Digest) string { return p.states(d) + checkpointsExt }

func (p paths) partial(d digest.Digest) string {
	return filepath.Join(p.partials(d.Algorithm()), d.Encoded())
}

func (p paths) journal(d digest.Digest) string { return p.partial(d) + journalExt }

// dirs lists all directories, parents first.
func (p paths) dirs() []string {
	out := []string{p.root, filepath.Join(p.root, "blobs"), filepath.Join(p.root, "partial"), p.allStates(), p.trash()}
	for _, a := range algorithms {
		out = append(out, p.blobs(a), p.partials(a))
	}
	return out
}
