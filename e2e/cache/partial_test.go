package cache

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/testkit"
)

const piece = harness.MiB / 2

// readRanges reads 100 bytes of a blob at each offset.
func readRanges(t *testing.T, n *harness.Node, b harness.Blob, offsets ...int64) {
	t.Helper()
	for _, at := range offsets {
		status, _, body, err := harness.RawGet(n.Mirror(), "/v2/"+b.Repo+"/blobs/"+b.Hash.String(), fmt.Sprintf("Range: bytes=%d-%d", at, at+99))
		if err != nil || status != http.StatusPartialContent || body != string(b.Data[at:at+100]) {
			t.Fatalf("%s, bytes from %d: %d, %v", n.Name, at, status, err)
		}
	}
}

// A host has read some ranges of a layer. Another gets them from there when the first has long stopped
// reading, and has restarted. Only the two ranges that it repeats come from the registry.
func TestLaterHostGetsRangesFromTheFirst(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.NodeIn("east"), harness.NodeIn("east"))
	first, second := m.Nodes[0], m.Nodes[1]
	b := m.Registry.PushBlob(t, "library/lazy", 80, 16*harness.MiB)
	offsets := []int64{0, 3 * harness.MiB, 9 * harness.MiB, 16*harness.MiB - 100}
	readRanges(t, first, b, offsets...)
	testkit.Eventually(t, "the end of the first host's fetch", func() bool { return first.Status(t).Pulls.N == 0 })
	readRanges(t, second, b, offsets[:2]...)
	harness.Must(t, first.Terminate(t, time.Minute))
	first.Start(t)
	m.WaitJoined(t)
	testkit.Eventually(t, "the end of the second host's fetch", func() bool { return second.Status(t).Pulls.N == 0 })
	readRanges(t, second, b, offsets...)
	if sent := m.Registry.Proxy.Counts().BlobBytes; sent != int64(len(offsets))*piece+2*100 {
		t.Errorf("the registry has sent %d bytes for %d pieces", sent, len(offsets))
	}
}

// Two ranges of a layer that would fill most of the cache take the room of two pieces.
func TestRangesLeaveOtherImagesInTheCache(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t, "--cache-size", "30MiB")
	m.Start(t, harness.NodeIn("east"))
	n := m.Nodes[0]
	old, big := m.Registry.PushBlob(t, "library/old", 81, 10*harness.MiB), m.Registry.PushBlob(t, "library/big", 82, 25*harness.MiB)
	harness.Must(t, n.PullBlob(old))
	testkit.Eventually(t, "the end of the pull", func() bool { return n.Status(t).Pulls.N == 0 })
	readRanges(t, n, big, 0, 25*harness.MiB-100)
	info, err := os.Stat(n.PartialFile(big.Hash))
	harness.Must(t, err)
	if room := info.Sys().(*syscall.Stat_t).Blocks * 512; room > 4*piece {
		t.Errorf("two pieces take %d bytes of the disk", room)
	}
	harness.Must(t, n.PullBlob(old))
	if sent := m.Registry.Proxy.Counts().BlobBytes; sent != 10*harness.MiB+2*piece {
		t.Errorf("the registry has sent %d bytes", sent)
	}
}

// A saved grant for a private layer has no size. The pieces on the disk have one.
func TestPrivateRangesOutliveARestartInAnOutage(t *testing.T) {
	t.Parallel()
	m, _ := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"}, harness.NodeIn("east"))
	n, b := m.Nodes[0], m.Registry.PushBlob(t, "team/app", 83, 4*harness.MiB)
	login := base64.StdEncoding.EncodeToString([]byte(harness.User + ":" + harness.Password))
	read := func() {
		t.Helper()
		path := "/v2/team/app/blobs/" + b.Hash.String() + "?ns=" + harness.GuardedHost
		status, _, body, err := harness.RawGet(n.Mirror(), path, "Authorization: Basic "+login, "Range: bytes=3000000-3000099")
		if err != nil || status != http.StatusPartialContent || body != string(b.Data[3_000_000:3_000_100]) {
			t.Fatalf("%d with %d bytes, %v", status, len(body), err)
		}
	}
	read()
	testkit.Eventually(t, "the end of the fetch", func() bool { return n.Status(t).Pulls.N == 0 })
	harness.Must(t, n.Terminate(t, time.Minute))
	m.Guarded.Proxy.SetBehaviour(harness.Behaviour{Status: http.StatusServiceUnavailable})
	n.Start(t)
	read()
}
