package mesh

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// watchRate runs f. Meanwhile it reads a byte counter of the node every second, with count. The
// test fails if the counter grows faster than 1.05 times rate, which is in bytes a second. It
// returns how much the counter grew in total.
func watchRate(t testing.TB, n *harness.Node, rate float64, count func(harness.Status) int64, f func() error) int64 {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- f() }()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	first := count(n.Status(t))
	for {
		begun := time.Now() // read before the counter, so that the time is not too short
		before := count(n.Status(t))
		select {
		case err := <-done:
			harness.Must(t, err)
			return count(n.Status(t)) - first
		case <-tick.C:
		}
		moved := float64(count(n.Status(t)) - before)
		if took := time.Since(begun).Seconds(); moved > 1.05*rate*took {
			t.Errorf("%.0f bytes in %.3f s, %.3f of the rate", moved, took, moved/rate/took)
		} else {
			t.Logf("%.3f of %.0f bytes/s", moved/rate/took, rate)
		}
	}
}

// A rate limit holds for all connections of a node together. A seed reads several blobs from the
// registry at once, no faster than its limit for the registry. Then it sends them to another node,
// no faster than its limit for uploads. A limit of that node can be changed during the pull.
func TestRateLimitsHoldForTheHost(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := harness.NewMesh(t, harness.SeedIn("east"), harness.NodeIn("east"))
	seed, other := m.Nodes[0], m.Nodes[1]
	img := m.Registry.PushImage(t, "library/limited", 90, 8*harness.MiB, 9*harness.MiB, 10*harness.MiB)
	pull := func(n *harness.Node) func() error {
		return func() error {
			var wg sync.WaitGroup
			errs := make(chan error, len(img.Blobs()))
			for _, x := range img.Blobs() {
				wg.Go(func() {
					_, err := harness.Fetch(context.Background(), "http://"+n.Mirror()+"/v2/"+img.Repo+"/blobs/"+x.Digest.String(), x.Digest)
					errs <- err
				})
			}
			wg.Wait()
			close(errs)
			for err := range errs {
				if err != nil {
					return err
				}
			}
			return nil
		}
	}
	if now := seed.SetLimits(t); now["download"] != "0" || now["upload"] != "0" || now["origin"] != "0" {
		t.Errorf("limits at the start: %v", now)
	}
	if now := seed.SetLimits(t, "--origin", "10MB/s", "--upload", "8MB"); now["origin"] != "10MB/s" || now["upload"] != "8MB/s" {
		t.Errorf("limits now: %v", now)
	}
	const size = 27 * harness.MiB
	got := watchRate(t, seed, 10e6, func(s harness.Status) int64 { return s.BytesIn.Origin }, pull(seed))
	if got < size {
		t.Errorf("%d bytes came from the registry", got)
	}
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{Rate: harness.MiB}) // so that it wins no race against the seed
	got = watchRate(t, seed, 8e6, func(s harness.Status) int64 { return s.BytesOut.Zone }, func() error {
		changed := make(chan struct{})
		go func() { defer close(changed); other.SetLimits(t, "--download", "100MB") }()
		defer func() { <-changed }()
		return pull(other)()
	})
	if got < size-m.Races(t).Lost(size) {
		t.Errorf("%d bytes went to the other node", got)
	}
}
