//go:build linux

package bench

import (
	"context"
	"path"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// BenchmarkSmallLayers measures what a layer costs apart from its bytes: 20 new hosts pull 12 layers
// of 1 MiB at the same time, each three at a time.
func BenchmarkSmallLayers(b *testing.B) {
	const hosts, layers = 20, 12
	row := table.Row{What: "20 hosts pull 12 layers of 1 MiB, CPU for each layer and host", Unit: "ms"}
	n := harness.NewNetwork(b)
	var blobs []*stamped
	for range layers {
		blobs = append(blobs, newStamped(harness.MiB))
	}
	paths := serveAllStamped(b, n.Host(200)+":5000", blobs)
	inTurns(b, []table.Row{row}, func(program string, f figures) {
		nodes, stop := startNodes(b, n, hosts, program)
		defer stop()
		before := nodeSeconds(b, nodes)
		var all errgroup.Group
		for _, node := range nodes {
			all.Go(func() error { return pullPaths(node, paths) })
		}
		harness.Must(b, all.Wait())
		f.note(row.What, 1000*(nodeSeconds(b, nodes)-before)/(hosts*layers))
	})
}

// pullPaths pulls blobs through a node, three at a time.
func pullPaths(n *harness.Node, paths []string) error {
	var g errgroup.Group
	g.SetLimit(3)
	for _, p := range paths {
		g.Go(func() error {
			d, err := v1.NewHash(path.Base(p))
			if err == nil {
				_, err = harness.Fetch(context.Background(), "http://"+n.Mirror()+p, d)
			}
			return err
		})
	}
	return g.Wait()
}
