package mesh

import (
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

type byteCounter struct{ atomic.Int64 }

func (c *byteCounter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

// The manifest decides the order, and not the requests: the client asks for the lowest layer last.
func TestLowestLayerComesFirst(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	const size = 32 * harness.MiB
	m := harness.NewMesh(t, harness.NodeIn("east"), harness.NodeIn("east"))
	holder, host := m.Nodes[0], m.Nodes[1]
	img := m.Registry.PushImage(t, "library/ordered", 91, size, size, size)
	harness.Must(t, harness.HTTPPull(t.Context(), holder.Mirror(), img))
	holder.SetLimits(t, "--upload", "15MB/s")
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{Rate: harness.MiB}) // so that it wins no race

	_, err := harness.LibraryImage(host.Mirror(), img, nil)
	harness.Must(t, err)
	var got byteCounter
	var reads []func() error
	var withLowest int64
	for i, layer := range slices.Backward(img.Manifest.Layers) {
		resp, err := http.Get("http://" + host.Mirror() + "/v2/" + img.Repo + "/blobs/" + layer.Digest.String())
		harness.Must(t, err)
		reads = append(reads, func() error {
			defer resp.Body.Close()
			_, err := io.Copy(&got, resp.Body)
			if i == 0 {
				withLowest = got.Load()
			}
			return err
		})
	}
	harness.Concurrently(t, reads...)
	if got.Load() < 3*size || withLowest > 5*size/2 { // with equal shares, it would end last
		t.Errorf("the lowest layer was complete after %d of %d bytes", withLowest, got.Load())
	}
}
