package cli

import (
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
)

// The mirror sends the user's credentials to the registry that the path begins with.
func TestPathAtMirrorBeginsWithRegistry(t *testing.T) {
	for _, c := range []struct{ name, image, want string }{
		{"Docker Hub", "alpine:3", "docker.io/library/alpine:3"},
		{"a port", "registry.example:5000/app:v1", "registry.example.port-5000/app:v1"},
		{"dots", "registry.example/../other.example/app:v1", "registry.example/../other.example/app:v1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			ref, err := name.ParseReference(c.image)
			if err != nil {
				t.Fatal(err)
			}
			got, err := ThroughMirror("127.0.0.1:65001", ref)
			if err != nil || got.Name() != "127.0.0.1:65001/"+c.want {
				t.Errorf("got %v, %v; want the path %s", got, err, c.want)
			}
		})
	}
}
