//go:build linux

package bench

import (
	"fmt"
	"io"
	"testing"
	"time"

	objects "gocloud.dev/blob"
	_ "gocloud.dev/blob/s3blob"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// BenchmarkSeedStorage pulls a blob through a seed that has a bucket in an S3 server: first with
// an empty disk, so that all bytes come from the bucket, then from disk. The reference is a node
// without a bucket, which reads from the registry and then from disk. MESHD_STORAGE_MIB is the
// size of the blob (default 256). Both nodes run without a mesh, because a node that looks for its
// mesh delays its first pull after a start by up to 3 s. The log has the processor time per GB of
// each server and node.
func BenchmarkSeedStorage(b *testing.B) {
	harness.NeedPrograms(b, "curl", "docker-registry")
	size := setting("MESHD_STORAGE_MIB", 256) * harness.MiB
	n := harness.NewNetwork(b)
	g := harness.StartS3Server(b, n)
	b.Setenv("AWS_ACCESS_KEY_ID", "meshd")
	b.Setenv("AWS_SECRET_ACCESS_KEY", harness.S3Secret)
	r := harness.StartRegistry(b, n)
	m := &harness.Mesh{Net: n, Registry: r, Origin: r.URL(), Dir: b.TempDir(), Flags: []string{"--seed-storage", g.URL()}}
	m.Start(b, harness.SeedIn("bucket"))
	bucket, disk := m.Nodes[0], standalone(b, r, r.Addr, n, 9)
	x := r.PushBlob(b, "library/stored", 5, int64(size))
	x.Data = nil
	url := func(n *harness.Node) string {
		return n.BlobURL(x)
	}
	curl(b, url(bucket))
	bucket.WaitFor(b, "the blob in the bucket", time.Minute, func() error {
		if s := bucket.Storage(b); s.BlobsOut == 0 || s.Pending > 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	var straight, cold, warm, origin, local []float64
	var coldServer, coldNode, originServer, originNode []float64
	for b.Loop() {
		straight = append(straight, readObject(b, g, g.KeyOf(x.Hash), int64(size)))
		bucket.RestartEmpty(b)
		sent, server, own := r.Proxy.Counts().BlobBytes, cpuSeconds(b, g.Process), cpuSeconds(b, bucket.Process)
		cold = append(cold, curl(b, url(bucket)))
		coldServer, coldNode = append(coldServer, cpuSeconds(b, g.Process)-server), append(coldNode, cpuSeconds(b, bucket.Process)-own)
		if sent = r.Proxy.Counts().BlobBytes - sent; sent != 0 {
			b.Fatalf("the registry sent %d bytes", sent)
		}
		warm = append(warm, curl(b, url(bucket)))
		disk.RestartEmpty(b)
		server, own = cpuSeconds(b, r.Process), cpuSeconds(b, disk.Process)
		origin = append(origin, curl(b, url(disk)))
		originServer, originNode = append(originServer, cpuSeconds(b, r.Process)-server), append(originNode, cpuSeconds(b, disk.Process)-own)
		local = append(local, curl(b, url(disk)))
	}
	perGB := func(seconds []float64) float64 { return table.Median(seconds) / (float64(size) / 1e9) }
	b.Logf("CPU s/GB: versitygw %.2f, seed %.2f; docker-registry %.2f, node %.2f",
		perGB(coldServer), perGB(coldNode), perGB(originServer), perGB(originNode))
	b.ReportMetric(0, "ns/op")
	mbs := func(seconds []float64) float64 { return float64(size) / 1e6 / table.Median(seconds) }
	b.ReportMetric(mbs(straight), "straight-MB/s")
	b.ReportMetric(mbs(cold), "cold-MB/s")
	b.ReportMetric(mbs(warm), "warm-MB/s")
	b.ReportMetric(mbs(origin), "registry-MB/s")
	b.ReportMetric(mbs(local), "disk-MB/s")
	table.Add(table.Row{
		What: "seed with a bucket, pull with a cold disk", Unit: "MB/s", Ours: mbs(cold), Reference: mbs(origin), ReferenceName: "the registry",
	})
	table.Add(table.Row{
		What: "seed with a bucket, warm pull", Unit: "MB/s", Ours: mbs(warm), Reference: mbs(local), ReferenceName: "local disk", Goal: table.Goal{AtLeast: 0.8},
	})
}

// readObject reads an object from the bucket without meshd and returns the time in seconds.
func readObject(b *testing.B, g *harness.S3Server, key string, size int64) float64 {
	b.Helper()
	bucket, err := objects.OpenBucket(b.Context(), g.URL())
	harness.Must(b, err)
	defer bucket.Close()
	began := time.Now()
	r, err := bucket.NewReader(b.Context(), key, nil)
	harness.Must(b, err)
	defer r.Close()
	n, err := io.Copy(io.Discard, r)
	harness.Must(b, err)
	if n != size {
		b.Fatalf("%d bytes of %d", n, size)
	}
	return time.Since(began).Seconds()
}
