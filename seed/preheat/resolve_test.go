package preheat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Datasets have thousands of files, and each is a blob. One that is named twice counts once.
// Other nodes take the order to fetch them all.
func TestManyFiles(t *testing.T) {
	const files = maxLayers
	m := v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1}
	for i := range 2 * files {
		h, err := v1.NewHash(digest.FromString(fmt.Sprint(i % files)).String())
		if err != nil {
			t.Fatal(err)
		}
		m.Layers = append(m.Layers, v1.Descriptor{MediaType: "a/b", Size: 1, Digest: h})
	}
	m.Config = m.Layers[0]
	r := newOrigin(t)
	r.push("a/b", "t", types.OCIManifestSchema1, m)
	c, err := resolve(t.Context(), r, Image{Ref: oci.Ref{Registry: "r.example", Repository: "a/b"}, Tag: "t"}, nil, "", attestationPolicy{})
	if err != nil || len(c.Layers) != files {
		t.Fatalf("%d blobs, want %d (%v)", len(c.Layers), files, err)
	}
	o := newOrder(Request{Image: Image{Ref: oci.Ref{Registry: oci.ModelHub, Model: true, Repository: "models/a"}}}, c)
	text, err := json.Marshal(opening{Fetch: &o}.encoded())
	if err != nil {
		t.Fatal(err)
	}
	if got, err := readOpening(bytes.NewReader(text)); err != nil || got.Fetch.Ref != o.Ref || len(got.Fetch.Layers) != files || len(got.Fetch.Documents) != 1 {
		t.Errorf("an order of %d bytes: %v", len(text), err)
	}
}
