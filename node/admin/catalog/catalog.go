package catalog

import (
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// Store is the store that a catalog describes. *store.Store implements it.
type Store interface {
	List() []store.Info
	Data(d digest.Digest, most int64) ([]byte, error)
}

// Root is a name that people know, with the image or the set of blobs that it stands for.
type Root struct {
	Name   string // REGISTRY/REPOSITORY, with :TAG or @DIGEST
	Source string // where the name is from: pin, preheat, pull or digest
	Until  time.Time
	// Manifest is the name in the store of the manifest or index, "" if it is unknown.
	Manifest digest.Digest
	// Blobs lists blobs of the image by their names in the store. If Only is set, no other blobs
	// are counted, even if the manifests name more.
	Blobs []digest.Digest
	Only  bool
	// Private says that only clients with credentials can pull the image.
	Private bool
	// Documents are manifests that are not in the store, by the names that they would have there.
	// Several roots may share the map.
	Documents map[digest.Digest][]byte
}

// Kinds of blobs.
const (
	KindIndex    = "index"
	KindManifest = "manifest"
	KindConfig   = "config"
	KindLayer    = "layer"
	KindFile     = "file"
)

// Catalog describes the content of the store by name: the answer of /v1/cache. Fields may be
// added, but never renamed.
type Catalog struct {
	Images  []Image `json:"images"`  // in the order of the roots, then untagged ones
	Files   []File  `json:"files"`   // plain files
	Unnamed Rest    `json:"unnamed"` // blobs that belong to no known image or file
	Partial bool    `json:"partial"` // a limit was reached, some names are missing
	LeftOut int     `json:"left_out,omitempty"`
	Blobs   []Blob  `json:"blobs"` // at most MaxBlobs; LeftOut counts the rest
}

// Image is an image with at least one blob in the store.
type Image struct {
	Image     string    `json:"image"`             // name, or digest if it has none
	Digest    string    `json:"digest,omitempty"`  // of the manifest or index, if known
	Platforms []string  `json:"platforms"`         // with blobs in the store, as far as known
	Source    string    `json:"source"`            // pin, preheat, pull, or digest for untagged images
	Private   bool      `json:"private,omitempty"` // the registry requires a login
	Until     time.Time `json:"until,omitzero"`    // of a pin
	Blobs     int       `json:"blobs"`             // blobs of the image, as far as known
	Missing   int       `json:"missing"`           // blobs of the image not complete in the store
	Bytes     int64     `json:"bytes"`             // of the complete blobs
}

// File is a plain file.
type File struct {
	Name  digest.Digest `json:"name"`          // in the store
	URL   string        `json:"url,omitempty"` // without query, if it may be shown
	Size  int64         `json:"size"`          // bytes
	Bytes int64         `json:"bytes"`         // in the store
}

// Rest says how many blobs belong to no known image or file, and how large they are.
type Rest struct {
	Blobs int   `json:"blobs"`
	Bytes int64 `json:"bytes"` // in the store
}

// Blob is one blob in the store.
type Blob struct {
	Digest digest.Digest `json:"digest"` // of its content
	// in the store; tells the copies of several registries apart
	Name      digest.Digest `json:"name"`
	Private   bool          `json:"private"`
	Size      int64         `json:"size"`
	Bytes     int64         `json:"bytes"` // in the store
	Complete  bool          `json:"complete"`
	MediaType string        `json:"media_type,omitempty"`
	Pinned    bool          `json:"pinned"`
	Kind      string        `json:"kind,omitempty"` // index, manifest, config, layer or file, if known
	// first image that it belongs to, or the file's URL
	Of     string `json:"of,omitempty"`
	Images int    `json:"images,omitempty"` // how many images it belongs to
}
