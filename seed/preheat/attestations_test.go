package preheat

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestContentsHaveWhatDockerPulls(t *testing.T) {
	r := newOrigin(t)
	var entries []descriptor
	for _, arch := range []string{"amd64", "arm64", "s390x"} {
		image, attestation := r.pushImage("a/b", "", arch), digest.FromString("deleted")
		if arch != "s390x" {
			attestation = r.pushImage("a/b", "", "provenance of "+arch).Digest
		}
		entries = append(entries, descriptor{ // an attestation may come before its image
			"digest": attestation, "platform": descriptor{"os": "unknown", "architecture": "unknown"},
			"annotations": descriptor{"vnd.docker.reference.type": "attestation-manifest", "vnd.docker.reference.digest": image.Digest},
		}, descriptor{"digest": image.Digest, "platform": descriptor{"os": "linux", "architecture": arch}})
		if arch == "amd64" {
			r.push("a/b", oci.ReferrersTag(attestation), types.OCIImageIndex, descriptor{"manifests": []descriptor{
				{"digest": r.pushImage("a/b", "", "signature").Digest, "artifactType": "application/vnd.dev.sigstore.bundle.v0.3+json"},
				{"digest": r.pushImage("a/b", "", "scan").Digest, "artifactType": "example/scan"},
			}})
		}
	}
	r.push("a/b", "t", types.OCIImageIndex, descriptor{"manifests": entries})
	for platform, want := range map[string]struct {
		blobs              []string // besides ImageLayers
		documents, leftOut int
	}{
		"linux/amd64": {[]string{"provenance of amd64", "signature"}, 5, 0},
		"linux/arm64": {[]string{"provenance of arm64"}, 3, 0},
		"linux/s390x": {nil, 2, 1},
		AllPlatforms:  {[]string{"provenance of amd64", "signature", "provenance of arm64"}, 8, 1},
	} {
		c, err := ContentsOf(t.Context(), Image{Ref: oci.Ref{Registry: "r.example", Repository: "a/b"}, Tag: "t"}, []string{platform}, r)
		same := slices.EqualFunc(c.Layers[len(c.ImageLayers()):], want.blobs, func(l Layer, text string) bool { return l.Digest == digest.FromString(text) })
		if err != nil || !same || len(c.Documents) != want.documents || len(c.LeftOut) != want.leftOut {
			t.Errorf("%s: %d documents, %+v, left out %v: %v", platform, len(c.Documents), c.Attested, c.LeftOut, err)
		}
	}
}

func TestJobLeavesOutAMissingBlobOfAnAttestation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, missing := newOrigin(t), digest.FromString("provenance")
		app := r.pushImage("app", "", "layer").Digest
		r.push("app", "1", types.OCIImageIndex, descriptor{"manifests": []descriptor{{"digest": app}, {
			"digest":      r.pushImage("app", "", "provenance").Digest,
			"annotations": descriptor{"vnd.docker.reference.type": "attestation-manifest", "vnd.docker.reference.digest": app},
		}}})
		n := startNodes(t, r, nodeSpec{"east", true})[0]
		n.blobs.fail = func(w Want, _ int) error {
			if w.Digest == missing {
				return ErrUnknown
			}
			return nil
		}
		j := n.await(t, n.create(t, Request{Image: image(t, "app:1")}).ID)
		if j.State != Succeeded || len(j.LeftOut) != 1 || j.LeftOut[0].Digest != missing {
			t.Errorf("%s: %s; left out %v", j.State, j.Reason, j.LeftOut)
		}
	})
}
