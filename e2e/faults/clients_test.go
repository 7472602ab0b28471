package faults

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// 100 clients hang up in the middle of a pull. Soon afterwards the node has hardly more goroutines
// and descriptors than before, and no stray files.
func TestHangUpsLeaveNothingBehind(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := harness.NewMesh(t, harness.SeedIn("east"))
	n := m.Nodes[0]
	b := m.Registry.PushBlob(t, "library/hang", 11, 32*harness.MiB)
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{Rate: 8 * harness.MiB})
	url := n.BlobURL(b)
	goroutines, fds := n.Metric(t, "go_goroutines"), n.Descriptors(t)
	hangUps := make([]func() error, 0, 100)
	for i := range 100 {
		hangUps = append(hangUps, func() error {
			resp, err := http.Get(url) // not HTTPClient: closing the body has to close the connection
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			_, err = io.CopyN(io.Discard, resp.Body, int64(1+i*1000))
			return err
		})
	}
	harness.Concurrently(t, hangUps...)
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{})
	// The node may still be fetching the blob. The next client gets it, and no byte is sent twice.
	_, err := harness.Fetch(context.Background(), url, b.Hash)
	harness.Must(t, err)
	m.CheckCopies(t, int64(len(b.Data)), harness.MaxCopies)
	harness.HTTPClient.CloseIdleConnections()
	n.WaitFor(t, "return to the earlier number of goroutines and descriptors", 2*time.Minute, func() error {
		g, f := n.Metric(t, "go_goroutines"), n.Descriptors(t)
		if g > goroutines+8 || f > fds+4 {
			return fmt.Errorf("%v goroutines (%v before), %d descriptors (%d before)", g, goroutines, f, fds)
		}
		return nil
	})
	for path := range n.Files(t) {
		if name := filepath.Base(path); !strings.HasPrefix(name, filepath.Base(n.BlobFile(b.Hash))) && name != "lock" && name != "index" {
			t.Errorf("stray file: %s", path)
		}
	}
}
