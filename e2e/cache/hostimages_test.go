package cache

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/meshd-project/meshd/e2e/harness"
)

func contentOf(c *harness.Containerd) string {
	return filepath.Join(c.Dir, "root", "io.containerd.content.v1.content")
}

// shareContent gives the first node of a mesh the content store of a containerd.
func shareContent(m *harness.Mesh, dir string) {
	m.FlagsOf = func(n *harness.Node) []string {
		if filepath.Base(n.Dir) == "node-1" {
			return []string{"--containerd-content", dir}
		}
		return nil
	}
}

// awaitStore waits until a node has at least so many bytes of its own, and so many of containerd.
func awaitStore(t *testing.T, n *harness.Node, own, shelved int64) {
	t.Helper()
	n.WaitFor(t, "the blobs", time.Minute, func() error {
		if s := storeStatus(t, n); s.Bytes < own || s.Shelved < shelved {
			return fmt.Errorf("%+v, want %d and %d", s, own, shelved)
		}
		return nil
	})
}

// Other hosts get what containerd had before meshd started. They get a private image only with a login at
// its registry.
func TestImagesFromBeforeMeshdAreShared(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "containerd", "ctr")
	c := harness.StartContainerd(t)
	m, _ := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"},
		harness.NodeIn("east"), harness.NodeIn("east"))
	beside, other := m.Nodes[0], m.Nodes[1]
	harness.Must(t, beside.Terminate(t, time.Minute))
	public, private := m.Registry.PushImage(t, "open/app", 64, 3*harness.MiB), m.Registry.PushImage(t, "team/app", 65, 2*harness.MiB)
	for _, img := range []*harness.Image{public, private} {
		harness.Must(t, c.Pull(t, harness.WithGuardedHost(img), m.Registry.Addr, ""))
	}
	shareContent(m, contentOf(c))
	beside.Start(t)
	m.WaitJoined(t)
	beside.WaitFor(t, "two manifests, configurations and layers", time.Minute, func() error {
		if s := storeStatus(t, beside); s.Blobs != 6 || s.Bytes != 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})

	harness.Must(t, harness.LibraryPull(other.Mirror(), harness.WithGuardedHost(public), authn.Anonymous))
	harness.Must(t, harness.LibraryPull(other.Mirror(), harness.WithGuardedHost(private), &authn.Basic{Username: harness.User, Password: harness.Password}))
	if sent := m.Guarded.Proxy.Counts().BlobBytes; sent != 0 {
		t.Errorf("the registry sent %d bytes of blobs", sent)
	}
	for _, b := range private.Blobs() {
		for _, n := range m.Nodes {
			if pullLayer(n, harness.WithGuardedHost(private).Repo, b) == nil {
				t.Errorf("%s serves a private blob without a login", n.Name)
			}
		}
		harness.Must(t, pullLayer(other, private.Repo, b))
	}
	other.WaitFor(t, "another registry that claims the private blobs to send them itself", time.Minute, func() error {
		if sent := m.Registry.Proxy.Counts().BlobBytes; sent < private.Size {
			return fmt.Errorf("%d of %d bytes", sent, private.Size)
		}
		return nil
	})
}

// A node gives up its copy as soon as containerd has a layer. If containerd then discards the layer, other
// hosts still get it from this node.
func TestOwnCopyGivesWayToThatOfContainerd(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "containerd", "ctr")
	c, m := harness.StartContainerd(t), harness.PrepareMesh(t)
	shareContent(m, contentOf(c))
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"))
	beside, other := m.Nodes[0], m.Nodes[1]
	img := m.Registry.PushImage(t, "library/once", 66, 9*harness.MiB, harness.MiB)
	named := *img
	named.Repo = harness.RegistryHost + "/" + img.Repo
	harness.Must(t, c.Pull(t, &named, beside.Mirror(), ""))
	awaitStore(t, beside, 0, img.Size)
	if s := storeStatus(t, beside); s.Bytes >= harness.MiB {
		t.Errorf("the node keeps its copy: %+v", s)
	}
	for _, b := range img.Blobs() {
		harness.Must(t, os.Remove(filepath.Join(contentOf(c), "blobs", "sha256", b.Digest.Hex)))
	}
	awaitStore(t, beside, img.Size, 0)
	for _, b := range img.Blobs() {
		harness.Must(t, pullLayer(other, img.Repo, b))
	}
	m.CheckCopies(t, img.Size, 1)
}
