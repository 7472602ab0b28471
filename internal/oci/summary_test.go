package oci

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

func summaryOf(t *testing.T, m Manifest) Summary {
	t.Helper()
	data, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return Summarize(data)
}

func TestOnlyImagesHaveLayers(t *testing.T) {
	blob := func(mediaType, text string) v1.Descriptor {
		return v1.Descriptor{MediaType: mediaType, Digest: digest.FromString(text), Size: 1}
	}
	config := blob(v1.MediaTypeImageConfig, "config")
	low, high := blob(v1.MediaTypeImageLayerGzip, "low"), blob(typeDockerLayer+".gzip", "high")
	for name, c := range map[string]struct {
		manifest Manifest
		want     []Part
	}{
		"image":    {Manifest{Config: &config, Layers: []v1.Descriptor{low, high, low}}, []Part{{Digest: low.Digest, Size: 1}, {Digest: high.Digest, Size: 1}}},
		"artifact": {Manifest{Config: &config, Layers: []v1.Descriptor{low}, ArtifactType: "a/b"}, nil},
		"no tar":   {Manifest{Config: &config, Layers: []v1.Descriptor{low, blob("a/b", "other")}}, nil},
		"index":    {Manifest{Manifests: []v1.Descriptor{blob(v1.MediaTypeImageManifest, "image")}}, nil},
	} {
		s := summaryOf(t, c.manifest)
		if !slices.Equal(s.Layers, c.want) || (s.Config == config.Digest) != (c.want != nil) {
			t.Errorf("%s: config %q and layers %v, want %v", name, s.Config, s.Layers, c.want)
		}
	}
}

func TestSummaryCountsItsText(t *testing.T) {
	subject := digest.Digest(strings.Repeat("x", 1<<20))
	if got := summaryOf(t, Manifest{Subject: &v1.Descriptor{Digest: subject}}).Bytes(); got < len(subject) {
		t.Errorf("%d bytes for a subject of %d", got, len(subject))
	}
}
