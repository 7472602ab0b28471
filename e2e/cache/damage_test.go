package cache

import (
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/testkit"
)

// A client reads a range, and the piece stays in the file of the incomplete blob. There one of its bytes
// changes. Later clients get the right bytes, and the cache ends up with the right blob.
func TestDamageToArrivingFileReachesNoClient(t *testing.T) {
	t.Parallel()
	const size, at = 8 * harness.MiB, 7*harness.MiB + 5
	m := harness.NewMesh(t, harness.NodeIn("east"), harness.NodeIn("east"))
	peer, n := m.Nodes[0], m.Nodes[1]
	readRange := func(t *testing.T, b harness.Blob) {
		t.Helper()
		path := "/v2/" + b.Repo + "/blobs/" + b.Hash.String()
		status, _, body, err := harness.RawGet(n.Mirror(), path, fmt.Sprintf("Range: bytes=%d-%d", at, at+99))
		if err != nil || status != http.StatusPartialContent || body != string(b.Data[at:at+100]) {
			t.Errorf("wrong range: %d, %v", status, err)
		}
	}
	for i, row := range []struct {
		name  string
		first func(*testing.T, harness.Blob) // after the damage
	}{
		{"the whole blob", func(*testing.T, harness.Blob) {}},
		{"the range again", readRange},
	} {
		t.Run(row.name, func(t *testing.T) {
			b := m.Registry.PushBlob(t, "library/damaged", int64(70+i), size)
			harness.Must(t, peer.PullBlob(b))
			readRange(t, b)
			f, err := os.OpenFile(n.PartialFile(b.Hash), os.O_WRONLY, 0)
			harness.Must(t, err)
			_, err = f.WriteAt([]byte{^b.Data[at]}, at)
			harness.Must(t, err)
			harness.Must(t, f.Close())

			row.first(t, b)
			harness.Must(t, n.PullBlob(b))
			complete := n.BlobFile(b.Hash)
			testkit.Eventually(t, "the complete blob", func() bool { _, err := os.Stat(complete); return err == nil })
			harness.Must(t, harness.CheckFile(complete, b.Hash))
		})
	}
	m.CheckCopies(t, 2*size, 1)
}
