//go:build linux

package bench

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
	"github.com/meshd-project/meshd/e2e/testkit"
)

const (
	flowBytes = 512 * harness.MiB
	flowRate  = 50_000_000 // bytes a second, of the peer and of the client
)

// BenchmarkFlow shows when the bytes from one peer reach a client that is no faster than the link, as
// one that hashes or unpacks. Such a client is late by all the time for which it gets nothing.
func BenchmarkFlow(b *testing.B) {
	b.Run("layer", func(b *testing.B) { flow(b, "one layer", 1) })
	b.Run("shards", func(b *testing.B) { flow(b, "16 shards", 16) })
}

func flow(b *testing.B, what string, count int64) {
	harness.NeedPrograms(b, "curl")
	var (
		done = table.Row{What: what + " from a peer, time", Unit: "times the link's", Goal: table.Goal{AtMost: 1.2}}
		wait = table.Row{What: what + " from a peer, longest wait for a byte", Unit: "s", Goal: table.Goal{AtMost: 1}}
	)
	n, blobs := harness.NewNetwork(b), make([]*stamped, count)
	for i := range blobs {
		blobs[i] = newStamped(flowBytes / count)
	}
	paths := serveAllStamped(b, n.Host(200)+":5000", blobs)
	// The registry on loopback would win the race against the peer, and hide the order of pieces.
	flags := []string{"--upload-limit", fmt.Sprintf("%dMB/s", flowRate/1_000_000), "--wait-for-peers"}
	inTurns(b, []table.Row{done, wait}, func(program string, f figures) {
		nodes, stop := startMesh(b, &harness.Mesh{Net: n, Flags: flags}, 2, program)
		defer stop()
		for _, path := range paths {
			curl(b, "http://"+nodes[0].Mirror()+path)
		}
		testkit.Eventually(b, "the blobs to be stored", func() bool { return nodes[0].Status(b).Pulls.N == 0 })
		var clients errgroup.Group
		start, waits := time.Now(), make([]time.Duration, count)
		for i, path := range paths {
			clients.Go(func() (err error) {
				waits[i], err = readAtFlowRate("http://"+nodes[1].Mirror()+path, flowBytes/count)
				return err
			})
		}
		harness.Must(b, clients.Wait())
		f.note(done.What, time.Since(start).Seconds()*flowRate/flowBytes)
		f.note(wait.What, slices.Max(waits).Seconds())
	})
}

// readAtFlowRate downloads size bytes in 128 steps, and returns the longest wait for a step.
func readAtFlowRate(url string, size int64) (longest time.Duration, err error) {
	asked := time.Now()
	resp, err := http.Get(url)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	step := make([]byte, size/128)
	for range 128 {
		if _, err := io.ReadFull(resp.Body, step); err != nil {
			return 0, fmt.Errorf("%s: %w", resp.Status, err)
		}
		longest = max(longest, time.Since(asked))
		time.Sleep(time.Duration(len(step)) * time.Second / flowRate) // the client's own work
		asked = time.Now()
	}
	return longest, nil
}
