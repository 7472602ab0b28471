package storage

import (
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// A bucket has no marks, so the name of an object says who may read it.

// access says to whom a registry has given the copy of a blob.
type access uint8

const (
	private access = iota // to credentials
	public                // to a request without credentials
	bare                  // the same, but before format 4, so the registry is unknown
)

// blobCopy identifies a copy of a blob in the bucket.
type blobCopy struct {
	name   digest.Digest // in the local store
	access access
}

// copyOf returns the copy that is written for a blob of the local store.
func copyOf(b store.Info) blobCopy {
	if b.Public {
		return blobCopy{b.Digest, public}
	}
	return blobCopy{b.Digest, private}
}

// nameInBucket returns the name of the object. Each of them tells the digest of its content.
func (c blobCopy) nameInBucket() digest.Digest {
	content, _ := store.Content(c.name)
	switch c.access {
	case private:
		return c.name
	case bare:
		return content
	default:
		name, _ := store.Scoped("public "+string(c.name), content) // no registry has a space in its name
		return name
	}
}

// replacement returns the copy that is written if this one is corrupt.
func (c blobCopy) replacement() blobCopy {
	if c.access == bare {
		c.access = public
	}
	return c
}

// readableCopies returns the copies that may serve a request for a blob, in the order to try them.
func (t *Tier) readableCopies(name digest.Digest, hasCredentials bool) (copies []blobCopy) {
	if hasCredentials {
		copies = append(copies, blobCopy{name, private})
	}
	copies = append(copies, blobCopy{name, public})
	if t.mayUseBare(name) {
		copies = append(copies, blobCopy{name, bare})
	}
	return copies
}

func (t *Tier) mayUseBare(name digest.Digest) bool { return t.MayUseBare != nil && t.MayUseBare(name) }
