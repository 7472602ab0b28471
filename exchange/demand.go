package exchange

import (
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
	"go.opentelemetry.io/otel/trace"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/fetch"
)

// demand is a fetch.Request, together with what the calling method (Open, Fetch, Copy or Prefetch)
// adds to it.
type demand struct {
	fetch.Request
	purpose purpose
	holder  peer.ID    // set by Copy: a node of this zone that has the blob
	waiting trace.Span // of the client
}

// purpose says what the caller does with a blob.
type purpose uint8

const (
	toRead     purpose = iota // Open: without room on disk, the blob is streamed
	toStore                   // Fetch and Copy
	toPrefetch                // Prefetch: the blob gives its room to others
)

// storeName returns the name under which a blob is fetched and stored.
func storeName(q fetch.Request) digest.Digest {
	name, _ := store.Name(q.Encoded().Registry, q.Digest) // without a name, open refuses the blob
	return name
}

// contentOf returns the digest in a name, by which people know the blob.
func contentOf(name digest.Digest) digest.Digest {
	content, _ := store.Content(name)
	return content
}

// origin returns the origin for the core. It is zero if the blob comes from peers only.
func (w demand) origin() swarm.OriginRef {
	if !w.From.Has(fetch.Origin) {
		return swarm.OriginRef{}
	}
	return wire.OriginOf(w.Ref)
}

func (w demand) want() blobWant {
	return blobWant{origin: w.origin(), originDown: w.OriginDown, private: w.IsPrivate()}
}

// class returns the priority of the fetch. A manifest is in the foreground even if it is fetched to
// the disk first, because a client waits for it.
func (w demand) class() swarm.Class {
	clientWaits := w.purpose == toRead || w.Kind == fetch.Manifest
	if clientWaits && w.Extent != fetch.RangesThenPreheat {
		return swarm.Foreground
	}
	return swarm.Background
}

// part returns the bytes that are fetched first. For the whole blob, their end is -1.
func (w demand) part() part {
	first := w.First()
	return part{first.Off, first.Off + first.Len}
}

func (w demand) isPart() bool   { return len(w.Ranges) > 0 }
func (w demand) isSparse() bool { return w.Extent == fetch.OnlyRanges }

// coversBlob reports whether the request has no range, or its first range is the whole blob.
func (w demand) coversBlob() bool { return !w.isPart() || w.part() == part{0, w.Size} }

// mayPassOn reports whether the caller can read its range from the origin itself. If the store has
// no room and no other node supplies the range, Open or the reader then fails with the store's error.
func (w demand) mayPassOn() bool { return w.isSparse() && w.From.Has(fetch.Direct) }

// forHandle returns the demand without the credentials and the span, which a handle does not keep.
func (w demand) forHandle() demand {
	w.Private = w.IsPrivate()
	w.Authorization = ""
	w.waiting = nil
	return w
}
