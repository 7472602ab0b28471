// Package catalog lists the images and files in the store by the names that people know.
//
// A blob has no name of its own. Names come from roots ([Root]): pins, preheats, and tags that
// clients pulled. A root leads to a manifest or index, an index to its manifests, and a manifest
// to its configuration and layers. Manifests that no root leads to are listed by digest. Blobs
// that no manifest names are only counted.
//
// # The path of a List
//
//	List                    list.go      for each root:
//	  addImage              list.go      adds an Image to the Catalog
//	    imageWalk.visit     walk.go      follows manifests (parseManifest, manifest.go)
//	    imageWalk.countBlob walk.go      counts what is in the store and what is missing
//	  addUnreferenced       list.go      manifests that no root leads to
//	  addFiles, summarise   list.go      plain files, and the rest
//
// catalog.go has the types of the result.
//
// # Limits
//
// A [List] reads only from the store: the list of blobs, manifests and configurations. This does
// not mark a blob as used. It reads at most maxRead bytes, for at most maxTime, and remembers at
// most maxParts digests. If a limit is reached, names are missing and [Catalog].Partial is set.
//
// # Private images
//
// Manifests and layers of private images have private names in the store, so only a root with their
// registry finds them. A root may also bring manifests that are in memory (Root.Documents). The
// caller decides who may see the names of private images.
//
// Calls of List are independent of each other. The caller limits how many run at once.
package catalog
