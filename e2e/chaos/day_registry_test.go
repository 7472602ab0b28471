//go:build linux

package chaos

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
)

// registry is a registry and file server whose content is generated. Each node reads from it at
// an address of its own, so that the registry can tell who has read a layer.
type registry struct {
	origin
	urls     map[string]string // by the name of a node
	filesURL string            // the same for all nodes, because a file is shared by its URL

	paths sync.Map // has an http.Handler for each path
}

// image is an image of a registry, with an index, a manifest and a configuration.
type image struct {
	name     string // REGISTRY/REPOSITORY
	index    digest.Digest
	manifest digest.Digest
	config   digest.Digest
	layers   []*layer
}

func (i *image) tagged() string { return i.name + ":v1" }

// layer is a layer of an image. It counts what the registry sends of it.
type layer struct {
	content
	digest digest.Digest

	mu   sync.Mutex
	sent map[string]int64 // bytes by the name of the node
}

// readerHeader has the name of the node that a request is from. The registry sets it.
const readerHeader = "Test-Reader"

func startRegistry(t *testing.T, name string, nodes []string) *registry {
	g := &registry{urls: map[string]string{}}
	g.name = name
	g.isContent = func(r *http.Request) bool {
		return strings.Contains(r.URL.Path, "/blobs/") || strings.HasPrefix(r.URL.Path, "/files/")
	}
	g.paths.Store("/v2/", document("application/json", []byte("{}")))
	g.filesURL = g.listen(t, "")
	for _, node := range nodes {
		g.urls[node] = g.listen(t, node)
	}
	return g
}

// listen opens an address for a node, and returns its URL.
func (g *registry) listen(t *testing.T, node string) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set(readerHeader, node)
		g.serve(w, r, g)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func (g *registry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h, ok := g.paths.Load(r.URL.Path); ok {
		h.(http.Handler).ServeHTTP(w, r)
		return
	}
	notFound(w, "MANIFEST_UNKNOWN")
}

func notFound(w http.ResponseWriter, code string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusNotFound)
	fmt.Fprintf(w, `{"errors":[{"code":%q,"message":"not found"}]}`, code)
}

// document returns a handler that answers with data.
func document(mediaType string, data []byte) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", mediaType)
		w.Header().Set("Docker-Content-Digest", digest.FromBytes(data).String())
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
	})
}

// addFile adds a plain file and returns its URL.
func (g *registry) addFile(c content) string {
	g.paths.Store("/files/"+c.name, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("ETag", `"1"`)
		http.ServeContent(w, r, "", time.Time{}, c.reader())
	}))
	return g.filesURL + "/files/" + c.name
}

// addImage adds an image with the tag v1.
func (g *registry) addImage(repo string, layers ...*layer) *image {
	base, version := "/v2/"+repo, specs.Versioned{SchemaVersion: 2}
	add := func(kind, mediaType string, v any) oci.Descriptor {
		data, _ := json.Marshal(v) // never fails for these types
		d := oci.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(data), Size: int64(len(data))}
		g.paths.Store(base+kind+d.Digest.String(), document(mediaType, data))
		return d
	}
	platform := oci.Platform{OS: "linux", Architecture: runtime.GOARCH}
	m := oci.Manifest{Versioned: version, MediaType: oci.MediaTypeImageManifest}
	m.Config = add("/blobs/", oci.MediaTypeImageConfig, oci.Image{Platform: platform, Author: repo})
	for _, l := range layers {
		g.paths.Store(base+"/blobs/"+l.digest.String(), l)
		m.Layers = append(m.Layers, oci.Descriptor{MediaType: oci.MediaTypeImageLayer, Digest: l.digest, Size: l.size})
	}
	manifest := add("/manifests/", m.MediaType, m)
	manifest.Platform = &platform
	list := oci.Index{Versioned: version, MediaType: oci.MediaTypeImageIndex, Manifests: []oci.Descriptor{manifest}}
	index := add("/manifests/", list.MediaType, list)
	byDigest, _ := g.paths.Load(base + "/manifests/" + index.Digest.String())
	g.paths.Store(base+"/manifests/v1", byDigest)
	return &image{name: g.name + "/" + repo, index: index.Digest, manifest: manifest.Digest, config: m.Config.Digest, layers: layers}
}

func newLayer(c content, d digest.Digest) *layer {
	return &layer{content: c, digest: d, sent: map[string]int64{}}
}

func (l *layer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Docker-Content-Digest", l.digest.String())
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(layerReader{l, r.Header.Get(readerHeader)}, 0, l.size))
}

// readers returns how many bytes of the layer each node has read from the registry.
func (l *layer) readers() map[string]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.sent)
}

// layerReader reads a layer for a node, and counts the bytes.
type layerReader struct {
	*layer
	node string
}

func (r layerReader) ReadAt(p []byte, off int64) (int, error) {
	r.mu.Lock()
	r.sent[r.node] += int64(len(p))
	r.mu.Unlock()
	return r.content.ReadAt(p, off)
}
