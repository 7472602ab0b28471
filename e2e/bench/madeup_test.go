//go:build linux

package bench

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	specs "github.com/opencontainers/image-spec/specs-go"
	oci "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	madeUpSize = 1 << 10 // bytes of each made-up blob
	wideLayers = 500
)

// madeUpBlob returns a blob that depends only on a name and a number.
func madeUpBlob(name string, i int) []byte {
	sum := sha256.Sum256(fmt.Append(nil, name, "/", i))
	return bytes.Repeat(sum[:], madeUpSize/len(sum))
}

// madeUpImage returns the image of a repository: its manifest, and its blobs by digest. It has
// three layers, or wideLayers if the name begins with "wide".
func madeUpImage(repo string) (manifest []byte, blobs map[string][]byte) {
	blobs = make(map[string][]byte)
	add := func(mediaType string) oci.Descriptor {
		data := madeUpBlob(repo, len(blobs))
		d := digest.FromBytes(data)
		blobs[d.String()] = data
		return oci.Descriptor{MediaType: mediaType, Digest: d, Size: madeUpSize}
	}
	m := oci.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: oci.MediaTypeImageManifest, Config: add(oci.MediaTypeImageConfig)}
	layers := 3
	if strings.HasPrefix(repo, "wide") {
		layers = wideLayers
	}
	for range layers {
		m.Layers = append(m.Layers, add(oci.MediaTypeImageLayer))
	}
	manifest, _ = json.Marshal(m) // strings and numbers always marshal
	return manifest, blobs
}

// serveMadeUp is a registry that has an image in every repository library/NAME.
func serveMadeUp(w http.ResponseWriter, r *http.Request) {
	path := strings.Split(strings.TrimPrefix(r.URL.Path, "/v2/library/"), "/")
	if len(path) != 3 {
		return
	}
	data, blobs := madeUpImage(path[0])
	if path[1] == "manifests" {
		w.Header().Set("Content-Type", oci.MediaTypeImageManifest)
	} else if data = blobs[path[2]]; data == nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Docker-Content-Digest", digest.FromBytes(data).String())
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
}

// madeUpMesh starts nodes whose registry is serveMadeUp.
func madeUpMesh(b *testing.B, nodes int, flags ...string) *harness.Mesh {
	b.Helper()
	n := harness.NewNetwork(b)
	l, err := net.Listen("tcp", n.Host(200)+":0")
	harness.Must(b, err)
	registry := &http.Server{Handler: http.HandlerFunc(serveMadeUp), ReadHeaderTimeout: time.Minute}
	go func() { _ = registry.Serve(l) }()
	b.Cleanup(func() { registry.Close() })
	m := &harness.Mesh{Net: n, Origin: "http://" + l.Addr().String(), Dir: b.TempDir(), Flags: flags}
	m.Start(b, slices.Repeat([]harness.NodeSpec{harness.NodeIn("bench")}, nodes)...)
	return m
}

// pullImage pulls the made-up image of a repository through a node.
func pullImage(n *harness.Node, repo string) error {
	err := pullManifest(n, repo)
	_, blobs := madeUpImage(repo)
	for d, data := range blobs {
		if err == nil {
			err = pullPath(n, repo+"/blobs/"+d, data)
		}
	}
	return err
}

func pullManifest(n *harness.Node, repo string) error {
	manifest, _ := madeUpImage(repo)
	return pullPath(n, repo+"/manifests/v1", manifest)
}

func pullPath(n *harness.Node, path string, want []byte) error {
	q, err := http.NewRequest(http.MethodGet, "http://"+n.Mirror()+"/v2/library/"+path, nil)
	if err != nil {
		return err
	}
	q.Header.Set("Accept", oci.MediaTypeImageIndex+", "+oci.MediaTypeImageManifest)
	resp, err := harness.HTTPClient.Do(q)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return harness.CheckBytes(n.Name+": "+path, resp.Body, want)
}
