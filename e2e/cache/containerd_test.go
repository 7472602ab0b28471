package cache

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshd-project/meshd/e2e/harness"
)

// containerd has pulled an image from the registry, without meshd. The node on the same host has
// --containerd-content, so it serves the layers from containerd's store, to its own clients and to
// another node. It makes no copy of them. It asks the registry whether the client may read them,
// but the registry sends no layer.
func TestContainerdContentIsShared(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "containerd", "ctr")
	c := harness.StartContainerd(t)
	m := harness.PrepareMesh(t)
	r := m.Registry
	// As in a service that sees the content store, but not the list of images beside it.
	content := filepath.Join(t.TempDir(), "content")
	harness.Must(t, os.Symlink(contentOf(c), content))
	shareContent(m, content)
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"))
	beside, other := m.Nodes[0], m.Nodes[1]
	img := r.PushImage(t, "library/shelved", 63, 9*harness.MiB, 5*harness.MiB+17, harness.MiB)
	named := *img
	named.Repo = harness.RegistryHost + "/" + img.Repo
	harness.Must(t, c.Pull(t, &named, r.Addr, ""))
	if s := storeStatus(t, beside); s.Shelved != 0 || s.Blobs != 0 {
		t.Fatalf("before the first pull: %+v", s)
	}

	for _, host := range []*harness.Node{beside, other} {
		for _, b := range img.Blobs() {
			harness.Must(t, pullLayer(host, img.Repo, b))
		}
	}
	if sent := r.Proxy.Counts().BlobBytes; sent != 0 {
		t.Errorf("the registry sent %d bytes of blobs", sent)
	}
	if in := other.Status(t).BytesIn; in.Zone != img.Size || in.Origin != 0 {
		t.Errorf("the other host took in %+v, want %d from its zone", in, img.Size)
	}
	if s := storeStatus(t, beside); s.Shelved != img.Size || s.Bytes != 0 {
		t.Errorf("the node lists %+v, want %d bytes in containerd's store and none in its own", s, img.Size)
	}
	for name := range beside.Files(t) {
		for _, b := range img.Blobs() {
			if strings.HasSuffix(name, b.Digest.Hex) {
				t.Errorf("%s is also in the node's store", name)
			}
		}
	}
}

// pullLayer pulls a blob of an image through the node and checks its size and digest.
func pullLayer(n *harness.Node, repo string, d v1.Descriptor) error {
	body, err := n.OpenBlob(harness.Blob{Repo: repo, Hash: d.Digest})
	if err != nil {
		return err
	}
	defer body.Close()
	hash, size, err := v1.SHA256(body)
	if err == nil && (hash != d.Digest || size != d.Size) {
		err = fmt.Errorf("%s sent %d bytes with digest %v, want %v", n.Name, size, hash, d.Digest)
	}
	return err
}

// storeStatus reads the part of /v1/status about the blob store.
func storeStatus(t testing.TB, n *harness.Node) (s struct{ Bytes, Shelved, Blobs int64 }) {
	t.Helper()
	var all struct {
		Store *struct{ Bytes, Shelved, Blobs int64 }
	}
	all.Store = &s
	harness.Must(t, harness.GetJSON("http://"+n.Admin()+"/v1/status", &all))
	return s
}
