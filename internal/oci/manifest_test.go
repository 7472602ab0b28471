package oci

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

func TestPartsOf(t *testing.T) {
	d := func(s string) digest.Digest { return digest.FromString(s) }
	desc := func(s string, size int64) v1.Descriptor { return v1.Descriptor{Digest: d(s), Size: size} }
	foreign := desc("foreign", 5)
	foreign.URLs = []string{"https://elsewhere.example/x"}
	nondist := desc("nondist", 5)
	nondist.MediaType = "application/vnd.oci.image.layer.nondistributable.v1.tar+gzip"
	dockerForeign := desc("docker foreign", 5)
	dockerForeign.MediaType = "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip"
	subject := desc("subject", 5)

	for _, c := range []struct {
		name string
		doc  any
		want []Part
	}{
		{"image", v1.Manifest{Config: desc("c", 2), Layers: []v1.Descriptor{desc("l1", 10), desc("l2", 20)}}, []Part{{Digest: d("l1"), Size: 10}, {Digest: d("l2"), Size: 20}, {Digest: d("c"), Size: 2}}},
		{"index", v1.Index{Manifests: []v1.Descriptor{desc("m", 7)}}, []Part{{Digest: d("m"), Size: 7, Manifest: true}}},
		{"artifact", map[string]any{"blobs": []v1.Descriptor{desc("b", 3)}}, []Part{{Digest: d("b"), Size: 3}}},
		{"parts that registries do not check", v1.Manifest{Config: desc("c", 2), Layers: []v1.Descriptor{foreign, nondist, dockerForeign}, Subject: &subject}, []Part{{Digest: d("c"), Size: 2}}},
		{"impossible sizes", v1.Manifest{Config: desc("c", -5), Layers: []v1.Descriptor{desc("l", 0), desc("", 0)}}, []Part{{Digest: d("l"), Size: -1}, {Digest: d(""), Size: 0}, {Digest: d("c"), Size: -1}}},
		{"bad digests", map[string]any{"layers": []any{map[string]any{"digest": "sha256:12"}, map[string]any{"digest": "md5:x"}}}, nil},
		{"no object", []int{1}, nil},
		{"wrong types", map[string]any{"layers": "x"}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			data, err := json.Marshal(c.doc)
			if err != nil {
				t.Fatal(err)
			}
			if got := Parts(data); fmt.Sprint(got) != fmt.Sprint(c.want) {
				t.Fatalf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestPartsAreBounded(t *testing.T) {
	var index v1.Index
	for i := range MaxParts + 1000 {
		index.Manifests = append(index.Manifests, v1.Descriptor{Digest: digest.FromString(fmt.Sprint(i)), Size: 1})
	}
	data, _ := json.Marshal(index)
	if n := len(Parts(data)); n != MaxParts {
		t.Fatalf("%d parts", n)
	}
}

func TestMediaTypeOf(t *testing.T) {
	for _, c := range []struct{ name, header, body, want string }{
		{"field", "application/json", `{"mediaType":"x/y"}`, "x/y"},
		{"no header", "", `{"mediaType":"x/y"}`, "x/y"},
		{"index without the field", "application/json", `{"manifests":[]}`, v1.MediaTypeImageIndex},
		{"manifest without the field", "application/json", `{"config":{},"layers":[]}`, v1.MediaTypeImageManifest},
		{"header", TypeSchema1Signed, `{"schemaVersion":1,"fsLayers":[]}`, TypeSchema1Signed},
		{"header without meaning", "text/plain; charset=utf-8", `{}`, TypeUnknown},
		{"neither", "", `{}`, TypeUnknown},
		{"no JSON", "", `x`, TypeUnknown},
		{"header splitting", "", `{"mediaType":"x/y\r\nX: y"}`, TypeUnknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := MediaTypeOf(c.header, []byte(c.body)); got != c.want {
				t.Fatalf("got %q", got)
			}
		})
	}
}

// FuzzParts checks that Parts returns only valid digests, and not too many, whatever a manifest
// contains.
func FuzzParts(f *testing.F) {
	f.Add([]byte(`{"config":{"digest":"` + digest.FromString("").String() + `","size":1},"layers":[{"digest":"` + digest.SHA512.FromString("").String() + `","urls":["x"]}]}`))
	f.Add([]byte(`{"manifests":[null,{}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, p := range Parts(data) {
			if p.Digest.Validate() != nil || p.Size < -1 {
				t.Fatalf("part %+v", p)
			}
		}
	})
}
