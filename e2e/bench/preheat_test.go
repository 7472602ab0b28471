//go:build linux

package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/meshd-project/meshd/e2e/harness"
)

// BenchmarkPreheat preheats an image of 1 GiB on 20 nodes in 4 zones with a seed each. It reports
// the seconds until every node has the image, how many copies the registry sent, and the greatest
// number of copies that entered a zone.
func BenchmarkPreheat(b *testing.B) {
	var specs []harness.NodeSpec
	for i := range 20 {
		specs = append(specs, harness.NodeSpec{Zone: fmt.Sprint("zone-", i/5), Seed: i%5 == 0})
	}
	m := harness.NewMesh(b, specs...)
	for i := 0; b.Loop(); i++ {
		img := m.Registry.PushImage(b, fmt.Sprint("library/big", i), int64(300+i), 256*harness.MiB, 256*harness.MiB, 192*harness.MiB, 128*harness.MiB, 128*harness.MiB, 64*harness.MiB)
		before, zones := m.Registry.Proxy.Counts().BlobBytes, m.BytesIntoZones(b)
		start := time.Now()
		j := m.Nodes[1].Preheat(b, img.Repo, "--scope", "all")
		took := time.Since(start)
		if j.State != "succeeded" || j.Bytes != 20*img.Size {
			b.Fatalf("%s: %s", j.State, j.Reason)
		}
		worst := 0.0
		for zone, n := range m.BytesIntoZones(b) {
			worst = max(worst, float64(n-zones[zone])/float64(img.Size))
		}
		b.ReportMetric(took.Seconds(), "s")
		b.ReportMetric(float64(m.Registry.Proxy.Counts().BlobBytes-before)/float64(img.Size), "origin-copies")
		b.ReportMetric(worst, "zone-copies")
	}
}

// BenchmarkPushToSeeds pushes an image of 256 MiB to a registry that sends notifications. It
// reports the seconds from the end of the push until both seeds have the image.
func BenchmarkPushToSeeds(b *testing.B) {
	m := harness.PrepareMesh(b)
	n, r := m.Net, m.Registry
	pushed := r.StartSecond(b, n, harness.NotificationConfig(n.Host(2)))
	m.Flags = []string{"--registry", "hub.example=" + pushed.URL() + ",url=http://" + pushed.Addr}
	m.ServePreheats(b)
	m.Start(b, harness.TwoZones...)
	for i := 0; b.Loop(); i++ {
		img, info := harness.NewImage(b, fmt.Sprint("prod/app", i), int64(400+i), 128*harness.MiB, 64*harness.MiB, 64*harness.MiB)
		ref, err := name.NewTag(fmt.Sprintf("%s/%s:v1", pushed.Addr, info.Repo), name.Insecure)
		harness.Must(b, err)
		harness.Must(b, remote.Write(ref, img))
		start := time.Now()
		for _, s := range []*harness.Node{m.Nodes[0], m.Nodes[2]} {
			s.WaitFor(b, "the image that was pushed", 5*time.Minute, func() error {
				if missing := s.MissingBlobs(b, info); len(missing) > 0 {
					return fmt.Errorf("it lacks %v", missing)
				}
				return nil
			})
		}
		b.ReportMetric(time.Since(start).Seconds(), "s")
	}
}
