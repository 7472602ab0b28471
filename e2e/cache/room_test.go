package cache

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/testkit"
)

// Each layer fits the cache, but not all of them together.
func TestPreheatFailsIfTheImageDoesNotFit(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t, "--cache-size", "8MiB")
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"))
	small := m.Registry.PushImage(t, "library/small", 90, 2*harness.MiB)
	m.Registry.PushImage(t, "library/large", 91, 3*harness.MiB, 3*harness.MiB, 3*harness.MiB)
	_, err := m.Nodes[0].Run(t, "preheat", "small", "--scope", "all", "--wait")
	harness.Must(t, err)
	before := m.Registry.Proxy.Counts().BlobBytes

	out, err := m.Nodes[0].Run(t, "preheat", "large", "--scope", "all", "--wait")
	if said := fmt.Sprint(out, err); err == nil || !strings.Contains(said, "2 of 2 nodes failed") || !strings.Contains(said, "no room on the disk") {
		t.Errorf("the preheat says: %s", said)
	}
	if sent := m.Registry.Proxy.Counts().BlobBytes - before; sent != 0 {
		t.Errorf("the registry has sent %d bytes in vain", sent)
	}
	for _, n := range m.Nodes {
		if missing := n.MissingBlobs(t, small); len(missing) > 0 {
			t.Errorf("%s has evicted %v in vain", n.Name, missing)
		}
	}
}

// The node has a blob, and the disk has no room for a client's copy beside it.
func TestBlobGivesWayToItsClient(t *testing.T) {
	t.Parallel()
	const size = 48 * harness.MiB
	for _, kind := range []string{"layer", "file", "wrong rest"} {
		t.Run(kind, func(t *testing.T) {
			m := harness.PrepareMesh(t)
			files := harness.StartFileServer(t, m.Net, size)
			m.Flags = []string{"--min-free", "16MiB", "--files-allow", files.Addr, "--gateway-allow", files.Addr}
			disk := filepath.Join(m.Dir, "shared")
			harness.SmallDisk(t, disk, "size=120m")
			harness.Must(t, os.Mkdir(filepath.Join(disk, "meshd"), 0o700))
			harness.Must(t, os.Symlink(filepath.Join(disk, "meshd"), filepath.Join(m.Dir, "node-1")))
			node := m.StartStandalone(t)
			url, want := "http://"+node.Mirror()+"/mesh/"+files.URL("/etag/a"), files.Data
			if kind == "layer" {
				layer := m.Registry.PushBlob(t, "library/large", 92, size)
				url, want = node.BlobURL(layer), layer.Data
			}
			get := func() io.Reader {
				resp, err := harness.HTTPClient.Get(url)
				harness.Must(t, err)
				t.Cleanup(func() { resp.Body.Close() })
				return resp.Body
			}
			for range 2 { // the second read confirms a file
				harness.Must(t, harness.CheckBytes(node.Name, get(), want))
			}

			if kind == "wrong rest" {
				files.Data[size-1] ^= 1
			}
			body := get()
			harness.Must(t, os.WriteFile(filepath.Join(disk, "other"), make([]byte, 68*harness.MiB), 0o600))
			testkit.Eventually(t, "the node sees the full disk", func() bool {
				return strings.Contains(node.Output(), "store exceeds its limits")
			})
			if kind == "wrong rest" {
				if _, err := io.Copy(io.Discard, body); err == nil {
					t.Error("the response completes with a wrong byte")
				}
				return
			}
			before := files.Sent.Load() + m.Registry.Proxy.Counts().BlobBytes
			harness.Must(t, harness.CheckBytes(node.Name, body, want))
			if sent := files.Sent.Load() + m.Registry.Proxy.Counts().BlobBytes - before; sent <= 1 || sent > int64(len(want))+1 { // one byte proves that it would
				t.Errorf("the origin has sent %d bytes, want the rest of %d", sent, len(want))
			}
		})
	}
}
