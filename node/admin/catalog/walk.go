package catalog

import (
	"slices"

	"github.com/opencontainers/go-digest"
)

// imageWalk counts the blobs of the image that one root names. Its methods take names in the store.
type imageWalk struct {
	l       *lister
	root    Root
	row     Image
	only    map[digest.Digest]bool // blobs that may be counted; nil: all
	missing map[digest.Digest]bool // counted blobs that are not in the store
	visited map[digest.Digest]bool // manifests
	found   bool                   // at least a part of the image is in the store
}

func (w *imageWalk) run() {
	w.missing, w.visited = make(map[digest.Digest]bool), make(map[digest.Digest]bool)
	if w.root.Only {
		w.only = make(map[digest.Digest]bool, len(w.root.Blobs))
		for _, d := range w.root.Blobs {
			w.only[d] = true
		}
	}
	if w.root.Manifest != "" {
		w.visit(w.root.Manifest, "", 0)
	}
	for _, d := range w.root.Blobs {
		if i, ok := w.l.index[d]; ok && isManifest(w.l.infos[i]) {
			w.visit(d, "", 0)
			continue
		}
		w.countBlob(d, "")
	}
}

// visit counts the manifest with the name d and all blobs that it names, also through other
// manifests. platform is the platform of the manifest according to the index that names it, "" if
// unknown.
func (w *imageWalk) visit(d digest.Digest, platform string, depth int) {
	if depth > maxDepth || w.visited[d] || w.only != nil && !w.only[d] {
		return
	}
	w.visited[d], w.l.reached[d] = true, true
	m := w.l.manifest(&w.root, d)
	switch {
	case m == nil:
		w.countManifest(d, "")
		return
	case len(m.children) > 0:
		w.countManifest(d, KindIndex)
	default:
		w.countManifest(d, KindManifest)
	}
	for _, c := range m.children {
		if name := partName(d, c.digest); w.canRead(name) {
			w.visit(name, c.platform, depth+1)
		}
	}
	if m.config != "" {
		name := partName(d, m.config)
		w.countBlob(name, KindConfig)
		w.addPlatform(platform, name)
	}
	for _, layer := range m.layers {
		w.countBlob(partName(d, layer), KindLayer)
	}
}

// countManifest counts a manifest as a blob of the image. If the image is private and the store
// does not have the manifest, it is not counted as missing, because a preheat leaves no private
// manifests on other nodes.
func (w *imageWalk) countManifest(d digest.Digest, kind string) {
	if _, ok := w.l.index[d]; ok || !w.root.Private {
		w.countBlob(d, kind)
	}
}

// canRead reports whether the content of a manifest is in the store or among the root's Documents.
func (w *imageWalk) canRead(d digest.Digest) bool {
	i, ok := w.l.index[d]
	return ok && w.l.infos[i].Complete || w.root.Documents[d] != nil
}

// addPlatform adds a platform to those of the image: the given platform, or if that is "", the one
// in the image configuration.
func (w *imageWalk) addPlatform(platform string, config digest.Digest) {
	if i, ok := w.l.index[config]; platform == "" && ok && w.l.infos[i].Complete {
		platform = parsePlatform(w.l.readBlob(config, maxConfig))
	}
	if platform != "" && !slices.Contains(w.row.Platforms, platform) {
		w.row.Platforms = append(w.row.Platforms, platform)
	}
}

// countBlob counts a blob of the image as present or missing, unless it was counted before.
func (w *imageWalk) countBlob(name digest.Digest, kind string) {
	if w.only != nil && !w.only[name] {
		return
	}
	i, ok := w.l.index[name]
	if !ok {
		if !w.missing[name] {
			w.missing[name] = true
			w.row.Blobs++
			w.row.Missing++
		}
		return
	}
	mark := &w.l.usages[i]
	if kind != "" {
		mark.kind = kind
	}
	row := len(w.l.out.Images) + 1
	if mark.lastImage == row {
		return
	}
	mark.lastImage, w.found = row, true
	if w.row.Image == w.l.wanted {
		w.l.wantedBlobs = append(w.l.wantedBlobs, i)
	}
	if mark.images++; mark.of == "" {
		mark.of = w.row.Image
	}
	w.row.Blobs++
	if info := w.l.infos[i]; info.Complete {
		w.row.Bytes += info.Size
	} else {
		w.row.Missing++
	}
}
