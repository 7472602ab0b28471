// Package catalog lists the images and files in the store by the names that people know.
//
// People know no blob by a name. Names come from roots ([Root]): pins, preheats, and tags that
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
// # Registries and private images
//
// The store has a copy of a blob for each registry. A manifest leads only to the copies of its own
// registry (partName). A private manifest is listed only if a root leads to it, so the caller decides
// who may see private images. A root may also bring manifests that are in memory (Root.Documents).
//
// Calls of List are independent of each other. The caller limits how many run at once.
package catalog
