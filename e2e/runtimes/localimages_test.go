//go:build linux

package runtimes

import (
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Docker 29 keeps imported and pulled images in the same store, both with names below docker.io.
func TestOnlyPulledImagesAreShared(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		const local = "confidential"
		d, pulled := startDocker(h, "{}"), h.pushImage("team/pulled")
		h.run("tar", "-cf", "/run/root.tar", "-C", "/etc", "hosts")
		h.run("docker", "import", "/run/root.tar", local+":dev")
		localBlobs := strings.Fields(h.run("ls", containerdContent+"/blobs/sha256"))
		if len(localBlobs) == 0 {
			t.Fatal("the imported image is not in containerd's store")
		}
		d.pull(pulled)

		z := h.startZone("--containerd-content", containerdContent)
		z.own.WaitUntilHas(t, pulled.Image)
		harness.Must(t, harness.LibraryPull(z.neighbour.Mirror(), pulled.Image, authn.Anonymous))
		h.checkOneCopy(pulled)

		cache, err := z.own.Run(t, "cache", "ls", "--json")
		harness.Must(t, err)
		h.stop(z.own.Process) // no request can follow the check
		for _, secret := range append(localBlobs, local) {
			if requests := h.hub.requestsWith(secret); len(requests) > 0 {
				t.Errorf("the registry has learned of the imported image: %q", requests)
			}
			if strings.Contains(cache, secret) {
				t.Errorf("the node lists %s of the imported image", secret)
			}
		}
	})
}
