package hub

import (
	"encoding/json"
	"fmt"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
)

// The files of a commit can be written as an OCI manifest, with one layer for each file. All nodes
// write the same manifest, so the mesh shares it by its digest. And all code that handles the
// manifests of images can handle the files of a model.

// ManifestType is the media type of a snapshot's manifest.
const ManifestType = v1.MediaTypeImageManifest

const (
	artifactType = "application/vnd.meshd.hub.snapshot"
	// partialType is the same for a list that may lack some files.
	partialType = artifactType + ".partial"
	// completeAnnotation of a manifest says that it has all files. Those that earlier releases
	// have stored may lack some.
	completeAnnotation = "meshd.complete"
	// filesAnnotation of a layer has JSON: what the hub said about its file. A layer that an earlier
	// release has stored may have several small files. Package seed/preheat reads their names.
	filesAnnotation = "meshd.files"
)

// manifest returns the snapshot as a manifest. name returns the name of a file in the mesh.
func (s *snapshot) manifest(r repository, name func(File) digest.Digest) ([]byte, error) {
	m := oci.Manifest{SchemaVersion: 2, MediaType: ManifestType, ArtifactType: partialType, Annotations: map[string]string{v1.AnnotationRevision: s.commit}}
	if s.complete {
		m.ArtifactType, m.Annotations[completeAnnotation] = artifactType, "true"
	}
	for _, e := range s.files {
		if !e.proven {
			continue
		}
		text, err := json.Marshal([]sibling{e.sibling()})
		if err != nil {
			return nil, err
		}
		m.Layers = append(m.Layers, v1.Descriptor{
			MediaType: "application/octet-stream", Digest: name(e.locate(r, s.commit)), Size: e.size, Annotations: map[string]string{filesAnnotation: string(text)},
		})
	}
	return json.Marshal(m)
}

// layer is a layer of a manifest, with its files.
type layer struct {
	name  digest.Digest
	files []entry
}

// parseManifest reads a manifest that another node or an earlier run has written.
func parseManifest(data []byte) (*snapshot, []layer, error) {
	m, err := oci.ParseManifest(data)
	if err != nil || m.ArtifactType != artifactType && m.ArtifactType != partialType || !oci.IsCommit(m.Annotations[v1.AnnotationRevision]) {
		return nil, nil, fmt.Errorf("%w: not the manifest of a snapshot", errAnswer)
	}
	s := &snapshot{commit: m.Annotations[v1.AnnotationRevision], complete: m.Annotations[completeAnnotation] != ""}
	var layers []layer
	for _, l := range m.Layers {
		var files []sibling
		if err := json.Unmarshal([]byte(l.Annotations[filesAnnotation]), &files); err != nil {
			return nil, nil, fmt.Errorf("%w: layer %s", errAnswer, l.Digest)
		}
		found := layer{name: l.Digest}
		for _, f := range files {
			e, ok := f.entry()
			if !ok {
				return nil, nil, fmt.Errorf("%w: file %.80q", errAnswer, f.Name)
			}
			found.files = append(found.files, e)
		}
		s.files, layers = append(s.files, found.files...), append(layers, found)
	}
	return s, layers, nil
}
