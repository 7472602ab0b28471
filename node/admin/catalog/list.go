package catalog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// MaxBlobs is the maximum number of blobs in a Catalog.
const MaxBlobs = 100_000

// Limits of one call of List.
const (
	maxDocument = 24 << 20  // bytes of a manifest; that of a large dataset has as many
	maxConfig   = 1 << 20   // bytes of an image configuration
	maxRead     = 512 << 20 // bytes read in total
	maxParts    = 1 << 19   // digests remembered from all manifests
	maxDepth    = 4         // indexes within indexes

	maxTime = 5 * time.Second // of reading, because a client waits for the answer
)

// Names tells List what the store does not know: to which images and files the blobs belong.
type Names struct {
	Roots []Root
	// Spare are roots that are used only if no other root leads to their image.
	Spare []Root
	// Repositories has the REGISTRY/REPOSITORY from which a manifest was pulled by digest, by the
	// manifest's name in the store.
	Repositories map[digest.Digest]string
	// Files has the URLs of files by their names in the store.
	Files map[digest.Digest]string
	// Blobs says whether the catalog should also list single blobs.
	Blobs bool
}

// List returns the catalog of a store. It fails only if ctx ends.
func List(ctx context.Context, st Store, names Names) (*Catalog, error) {
	l := newLister(ctx, st)
	for _, r := range names.Roots {
		l.addImage(r)
	}
	l.addUnreferenced(names.Spare, names.Repositories)
	l.addFiles(names.Files)
	l.summarise(names.Blobs)
	return &l.out, ctx.Err()
}

// lister is the state of one call of List.
type lister struct {
	ctx       context.Context // of the call
	st        Store
	infos     []store.Info
	index     map[digest.Digest]int32 // positions in infos
	usages    []usage                 // same order as infos
	manifests map[digest.Digest]*manifest
	reached   map[digest.Digest]bool // manifests that a root leads to
	names     map[string]bool        // of the images so far
	bytesRead int64
	deadline  time.Time // for reading
	digests   int       // remembered in manifests
	out       Catalog

	wanted      string  // the image that BlobsOf is asked about
	wantedBlobs []int32 // their positions in infos
}

// usage says which images or files a blob belongs to.
type usage struct {
	kind      string
	of        string
	images    int
	lastImage int // number of the last image that counted it, from 1
}

func newLister(ctx context.Context, st Store) *lister {
	infos := st.List()
	l := &lister{
		ctx: ctx, st: st, infos: infos, index: make(map[digest.Digest]int32, len(infos)), usages: make([]usage, len(infos)),
		manifests: make(map[digest.Digest]*manifest), reached: make(map[digest.Digest]bool), names: make(map[string]bool),
		deadline: time.Now().Add(maxTime),
	}
	for i, info := range infos {
		l.index[info.Digest] = int32(i)
	}
	l.out = Catalog{Images: []Image{}, Files: []File{}, Blobs: []Blob{}}
	return l
}

// isManifest reports whether a blob is a manifest. Only manifests have a media type in the store.
func isManifest(i store.Info) bool { return i.MediaType != "" && i.Complete && i.Size <= maxDocument }

// manifest finds the manifest with a name in r.Documents or in the store, and returns it parsed.
// The result is nil if the manifest is in neither or cannot be parsed, or if a limit of List is
// reached.
func (l *lister) manifest(r *Root, name digest.Digest) *manifest {
	if m, ok := l.manifests[name]; ok {
		return m
	}
	data, brought := r.Documents[name]
	if i, ok := l.index[name]; !brought && ok && isManifest(l.infos[i]) {
		data = l.readBlob(name, maxDocument)
	}
	if data == nil || l.digests > maxParts {
		l.out.Partial = l.out.Partial || data != nil
		return nil
	}
	m := parseManifest(data)
	if m != nil {
		l.digests += m.digestCount()
	}
	l.manifests[name] = m
	return m
}

// partName returns the name in the store of a blob that a manifest lists as d. manifest is the
// manifest's own name. The list of a model has its small files by their names already.
func partName(manifest, d digest.Digest) digest.Digest {
	if store.IsFile(d) {
		return d
	}
	return cmp.Or(store.Sibling(manifest, d), d)
}

// digestOf returns the digest of the blob with a name in the store.
func digestOf(name digest.Digest) digest.Digest {
	d, _ := store.Content(name)
	return d
}

// readBlob returns the content of a blob, or nil if it cannot be read or a limit of List is
// reached.
func (l *lister) readBlob(name digest.Digest, most int64) []byte {
	if l.bytesRead > maxRead || time.Now().After(l.deadline) {
		l.out.Partial = true
		return nil
	}
	if l.ctx.Err() != nil {
		return nil
	}
	data, err := l.st.Data(name, most)
	if err != nil {
		return nil
	}
	l.bytesRead += int64(len(data))
	return data
}

// addUnreferenced adds images that no root leads to: the spare roots, and the remaining public
// manifests in the store. A manifest that belongs to an unreferenced index is not added separately.
func (l *lister) addUnreferenced(spare []Root, repositories map[digest.Digest]string) {
	for i, info := range l.infos {
		if !info.Public || l.usages[i].images > 0 || !isManifest(info) {
			continue
		}
		r := Root{Name: digestOf(info.Digest).String(), Source: "digest", Manifest: info.Digest}
		if in := repositories[info.Digest]; in != "" {
			r.Name = in + "@" + r.Name
		}
		spare = append(spare, r)
	}
	inIndex := make(map[digest.Digest]bool)
	for i := range spare {
		if m := l.manifest(&spare[i], spare[i].Manifest); m != nil {
			for _, c := range m.children {
				inIndex[partName(spare[i].Manifest, c.digest)] = true
			}
		}
	}
	for _, r := range spare {
		if !inIndex[r.Manifest] && !l.reached[r.Manifest] && l.manifests[r.Manifest] != nil {
			l.addImage(r)
		}
	}
}

// addFiles adds the plain files. A file that is stored by digest is recognised only by its entry
// in urls.
func (l *lister) addFiles(urls map[digest.Digest]string) {
	for i, info := range l.infos {
		url, ok := urls[info.Digest]
		if l.usages[i].images > 0 || !store.IsFile(info.Digest) && !ok {
			continue
		}
		l.usages[i].kind, l.usages[i].of = KindFile, url
		l.out.Files = append(l.out.Files, File{Name: info.Digest, URL: url, Size: info.Size, Bytes: info.Have})
	}
}

// summarise counts the blobs that belong to no known image or file. If blobs is true, it also
// fills the catalog's list of single blobs.
func (l *lister) summarise(blobs bool) {
	if blobs {
		l.out.LeftOut = max(len(l.infos)-MaxBlobs, 0)
		l.out.Blobs = make([]Blob, 0, len(l.infos)-l.out.LeftOut)
	}
	for i, info := range l.infos {
		m := l.usages[i]
		if m.images == 0 && m.kind == "" {
			l.out.Unnamed.Blobs++
			l.out.Unnamed.Bytes += info.Have
		}
		if !blobs || i >= MaxBlobs {
			continue
		}
		private := !info.Public && m.kind != KindFile // the server of a file is asked about each request
		l.out.Blobs = append(l.out.Blobs, Blob{
			Digest: digestOf(info.Digest), Name: info.Digest, Private: private, Size: info.Size, Bytes: info.Have, Complete: info.Complete,
			MediaType: info.MediaType, Pinned: info.Pinned, Kind: m.kind, Of: m.of, Images: m.images,
		})
	}
}

// addImage adds the image of a root, unless none of its blobs is in the store, or the catalog
// lists it already under this name.
func (l *lister) addImage(r Root) {
	w := imageWalk{l: l, root: r, row: Image{
		Image: r.Name, Digest: digestOf(r.Manifest).String(), Source: r.Source, Until: r.Until, Private: r.Private, Platforms: []string{},
	}}
	if l.names[r.Name] && r.Name != w.row.Digest { // several registries may have an image without a name
		if i, ok := l.index[r.Manifest]; !ok || l.usages[i].images > 0 {
			return
		}
		w.row.Image += "@" + w.row.Digest // a former image of the tag
	}
	w.run()
	if !w.found {
		return
	}
	l.names[r.Name] = true
	slices.Sort(w.row.Platforms)
	l.out.Images = append(l.out.Images, w.row)
}
