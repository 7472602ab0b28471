// Package fetch has the request for content that goes from an HTTP handler to the exchange.
// mirror/names or mirror/files says what is wanted and who may have it, the handler adds the ranges,
// and mirror/content narrows the sources for each step of its plan.
package fetch

import (
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/oci"
)

// Request says what content is wanted, how much of it, and from which sources.
type Request struct {
	Kind Kind
	// Ref is the repository, whose registry is a part of the name in the mesh. For a file, it names
	// the node that knows the URL.
	oci.Ref
	// Digest is that of the content. For a file, it may be a name that store.File has made.
	Digest digest.Digest
	// Size is in bytes, or -1. A manifest may lie, so it is a hint until the digest is verified.
	Size int64

	// Authorization is the client's own header. It goes to the origin only, and stays in memory until
	// the fetch ends.
	Authorization string
	// Private lets the request have a private copy also without an Authorization.
	Private bool

	// Ranges are the bytes that will be read, in that order. nil means all. They need a Size.
	Ranges []byterange.Span
	Extent Extent
	// Position is set for a layer of a container image. Lower layers are fetched first.
	Position Position

	From Sources
	// OriginDown says that the origin has just failed, so only peers are worth waiting for.
	OriginDown bool
}

// IsPrivate reports whether the request may have content that the origin gives only for credentials.
// Other requests get only public content.
func (q Request) IsPrivate() bool { return q.Private || q.Authorization != "" }

// Copy is a blob that is looked for in the mesh.
type Copy struct {
	Name    digest.Digest // in the store
	Private bool          // a copy counts even if it is not known to be public
}

// First returns the range that is read first. Its Len is -1 if all bytes are read.
func (q Request) First() byterange.Span {
	if len(q.Ranges) == 0 {
		return byterange.Span{Len: -1}
	}
	return q.Ranges[0]
}

// Position says where a layer is in its image.
type Position struct {
	Image  uint32 // tells the images of a repository apart
	Number uint16 // 1 is the lowest layer
}

// Kind says what the content is.
type Kind uint8

// Kinds of content.
const (
	Layer    Kind = iota // any blob of a registry
	Manifest             // has a path of its own at the registry, and is small
	File                 // of a model, or from any URL
)

// Extent says how much the mesh fetches.
type Extent uint8

// Extents of requests.
const (
	Whole             Extent = iota
	OnlyRanges               // the pieces that cover the ranges
	RangesThenRest           // the rest too, as long as a client reads
	RangesThenPreheat        // the rest too, in the background, also after the client has left
)

// Sources is a set of places that content may come from.
type Sources uint8

// Sources of content.
const (
	Peers       Sources = 1 << iota // what this node and others have, or are fetching
	Origin                          // this node reads the origin for the mesh
	Seeds                           // seeds are asked; with Origin, they read it for this node
	Containerd                      // containerd's own files on this host
	Direct                          // the origin's response is passed on to the client, past the exchange
	HostMirrors                     // the host's mirrors may send such a response also for a range

	// Mesh has the sources that the exchange uses for any content.
	Mesh = Peers | Origin | Seeds
)

// Has reports whether the set has a source.
func (s Sources) Has(source Sources) bool { return s&source != 0 }
