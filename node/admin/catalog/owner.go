package catalog

import (
	"context"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// maxOwnerReads is the most manifests that Owner reads for one blob.
const maxOwnerReads = 64

// Owner returns the name of the first root that has a blob, "" if none does. name is the blob's
// name in the store.
func Owner(st Store, roots []Root, name digest.Digest) string {
	reads := 0
	for _, r := range roots {
		if slices.Contains(r.Blobs, name) || r.Manifest != "" && hasBlob(st, &r, r.Manifest, name, 0, &reads) {
			return r.Name
		}
	}
	return ""
}

// hasBlob reports whether the manifest with the name d lists a blob, also through other manifests.
// It counts what it reads in reads.
func hasBlob(st Store, r *Root, d, blob digest.Digest, depth int, reads *int) bool {
	if *reads >= maxOwnerReads || depth > maxDepth {
		return false
	}
	data := r.Documents[d]
	if data == nil {
		var err error
		data, err = st.Data(d, maxDocument)
		if err != nil {
			return false
		}
		*reads++
	}
	m := parseManifest(data)
	if m == nil {
		return false
	}
	isBlob := func(part digest.Digest) bool { return partName(d, part) == blob }
	if isBlob(m.config) || slices.ContainsFunc(m.layers, isBlob) {
		return true
	}
	return slices.ContainsFunc(m.children, func(c child) bool { return hasBlob(st, r, partName(d, c.digest), blob, depth+1, reads) })
}

// Part is a blob of an image.
type Part struct {
	store.Info
	Manifest bool // a manifest or an index, without which the other blobs have no name
}

// BlobsOf returns what the store has of an image, which is named as in a Catalog. own are the blobs
// that belong to no other image, each after the manifest that names it; shared counts the others.
func BlobsOf(ctx context.Context, st Store, names Names, image string) (own []Part, shared int, err error) {
	l := newLister(ctx, st)
	l.wanted = image
	for _, r := range names.Roots {
		l.addImage(r)
	}
	l.addUnreferenced(names.Spare, names.Repositories)
	for _, i := range l.wantedBlobs {
		if l.usages[i].images > 1 {
			shared++
		} else {
			kind := l.usages[i].kind
			own = append(own, Part{l.infos[i], kind == KindManifest || kind == KindIndex})
		}
	}
	return own, shared, ctx.Err()
}
