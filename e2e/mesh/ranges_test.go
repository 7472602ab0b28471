package mesh

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/testkit"
)

// A client requests ranges of a blob that the node does not have. The node fetches only the pieces
// that cover the ranges. A pull of the whole blob reads these unverified pieces again.
func TestColdRangesCostTheirPieces(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.SeedIn("east"))
	b := m.Registry.PushBlob(t, "library/lazy", 3, 32*harness.MiB)
	size, path := int64(len(b.Data)), "/v2/library/lazy/blobs/"+b.Hash.String()
	const piece = harness.MiB / 2
	var want int64
	for _, row := range []struct{ from, to, costs int64 }{ // bytes; to is inclusive
		{size - 51, size - 1, piece},
		{20 * harness.MiB, 20*harness.MiB + 9, piece},
		{20*harness.MiB + 100, 20*harness.MiB + 200, 0},
		{5*harness.MiB - 1, 5 * harness.MiB, 2 * piece},
		{24 * harness.MiB, size - 1, 8*harness.MiB - piece + 51}, // it repeats the first range
	} {
		start := time.Now()
		status, _, body, err := harness.RawGet(m.Nodes[0].Mirror(), path, fmt.Sprintf("Range: bytes=%d-%d", row.from, row.to))
		harness.Must(t, err)
		if status != http.StatusPartialContent || body != string(b.Data[row.from:row.to+1]) {
			t.Errorf("bytes %d to %d: %d with %d bytes", row.from, row.to, status, len(body))
		}
		want += row.costs
		sent := m.Registry.Proxy.Counts().BlobBytes
		t.Logf("bytes %d to %d after %v; the registry has sent %d", row.from, row.to, time.Since(start).Round(time.Millisecond), sent)
		if sent != want {
			t.Errorf("bytes %d to %d: the registry has sent %d bytes in all, want %d", row.from, row.to, sent, want)
		}
	}
	_, err := harness.Fetch(context.Background(), "http://"+m.Nodes[0].Mirror()+path, b.Hash)
	harness.Must(t, err)
	if sent, again := m.Registry.Proxy.Counts().BlobBytes, m.Nodes[0].Status(t).OriginBytes["unverified"]; sent != size+want || again != want {
		t.Errorf("the registry has sent %d bytes, %d of them as unverified; want %d and %d", sent, again, size+want, want)
	}
}

// A client got the first part of a blob from one node and requests the rest from another. That
// node fetches only the pieces with the rest, and takes them from the first node.
func TestPullResumesAtAnotherNode(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.NodeIn("east"), harness.NodeIn("east"))
	const size, have, piece = 16 * harness.MiB, 9*harness.MiB + 17, harness.MiB / 2
	b := m.Registry.PushBlob(t, "library/resume", 2, size)
	path := "/v2/" + b.Repo + "/blobs/" + b.Hash.String()
	_, err := harness.Fetch(t.Context(), "http://"+m.Nodes[0].Mirror()+path, b.Hash)
	harness.Must(t, err)
	status, _, body, err := harness.RawGet(m.Nodes[1].Mirror(), path, fmt.Sprintf("Range: bytes=%d-", have))
	harness.Must(t, err)
	if status != http.StatusPartialContent || body != string(b.Data[have:]) {
		t.Errorf("%d with %d bytes, want the last %d", status, len(body), size-have)
	}
	if in := m.Nodes[1].Status(t).BytesIn; in.Zone != size-have/piece*piece || in.Origin+in.OtherZone != 0 {
		t.Errorf("the last of %d bytes made the node read %+v, want only the pieces that cover them", size-have, in)
	}
	m.CheckCopies(t, size, 1)
}

// However large a range is, it costs only its pieces, which the seed reads. A client that
// resumes a download by an open range ends with the whole blob in the cache, for one copy in all.
// Only the bytes that it requests again may be read again, if the blob is not yet verified.
func TestOnlyAnOpenRangeFetchesTheWholeBlob(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.NodeIn("east"), harness.SeedIn("east"))
	const size, part = 64 * harness.MiB, 20 * harness.MiB
	n, b := m.Nodes[0], m.Registry.PushBlob(t, "library/large", 4, size)
	read := func(spec string, want []byte) {
		t.Helper()
		status, _, body, err := harness.RawGet(n.Mirror(), "/v2/"+b.Repo+"/blobs/"+b.Hash.String(), "Range: bytes="+spec)
		if err != nil || status != http.StatusPartialContent || body != string(want) {
			t.Fatalf("bytes %s: %d with %d bytes, %v", spec, status, len(body), err)
		}
	}
	read(fmt.Sprint("0-", part-1), b.Data[:part])
	read(fmt.Sprint(-part), b.Data[size-part:])
	testkit.Eventually(t, "the end of the node's fetch", func() bool { return n.Status(t).Pulls.N == 0 })
	if sent, atSeed := m.Registry.Proxy.Counts().BlobBytes, m.Nodes[1].Status(t).BytesIn.Network(); sent != 2*part || atSeed != 2*part {
		t.Errorf("two ranges of %d bytes: the registry has sent %d, the seed has fetched %d", part, sent, atSeed)
	}
	read(fmt.Sprint(size/2, "-"), b.Data[size/2:])
	complete := n.BlobFile(b.Hash)
	testkit.Eventually(t, "the complete blob", func() bool { _, err := os.Stat(complete); return err == nil })
	harness.Must(t, harness.CheckFile(complete, b.Hash))
	again := n.Status(t).OriginBytes["unverified"]
	if again > part {
		t.Errorf("the node has read %d bytes again, but the open range repeats only %d", again, part)
	}
	m.CheckCopies(t, size, float64(size+again)/size)
}
