package get

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"
)

// Allocations stand in for CPU time, because they do not depend on the machine's load.
func TestWorkGrowsLinearlyWithLayers(t *testing.T) {
	r := startRegistry(t)
	for _, platform := range []string{"linux/amd64", "all"} {
		allocations := func(count int) float64 {
			layers := make([]object, count)
			for i := range layers {
				layers[i] = r.blob(types.OCILayer, fmt.Sprint("layer ", i))
			}
			image := r.manifest(types.OCIManifestSchema1, "", object{"config": r.blob(types.OCIConfigJSON, "{}"), "layers": layers})
			r.index("wide", of("linux/amd64", r.index("", of("linux/amd64", image))))
			return testing.AllocsPerRun(1, func() {
				if has, err := r.pull("wide", platform); err != nil || !has(fmt.Sprint("layer ", count-1)) {
					t.Fatalf("the last layer is missing: %v", err)
				}
			})
		}
		if few, many := allocations(20), allocations(200); many > 15*few {
			t.Errorf("%s: %.0f allocations for 20 layers, %.0f for 200", platform, few, many)
		}
	}
}

func TestLayerIsCheckedAgainstItsDescriptor(t *testing.T) {
	r := startRegistry(t)
	inline := func(content, data string) object {
		return object{"mediaType": types.OCILayer, "digest": digest.FromString(content), "size": len(content), "data": base64.StdEncoding.EncodeToString([]byte(data))}
	}
	short := r.blob(types.OCILayer, "content")
	short["size"] = 3
	for _, row := range []struct {
		name  string
		layer object
		err   string
	}{
		{"inline", inline("right", "right"), ""},
		{"wrong inline bytes", inline("right", "wrong"), "checksum"},
		{"wrong size", short, "expected size 3"},
	} {
		r.manifest(types.OCIManifestSchema1, "odd", object{"config": r.blob(types.OCIConfigJSON, "{}"), "layers": []object{row.layer}})
		has, err := r.pull("odd", "")
		if has("right") != (row.err == "") || !strings.Contains(fmt.Sprint(err), row.err) {
			t.Errorf("%s: %v", row.name, err)
		}
	}
}

func TestAllPlatformsIncludeBlobsOfIndex(t *testing.T) {
	r := startRegistry(t)
	r.index("cache", r.blob(types.OCILayer, "cached"))
	if has, err := r.pull("cache", "all"); err != nil || !has("cached") {
		t.Errorf("the blob is missing: %v", err)
	}
}
