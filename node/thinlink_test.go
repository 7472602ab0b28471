package node

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// On a link so slow that it takes minutes to send several pieces at once, neither the sender nor
// the receiver gives up a transfer that makes progress. Single blocks may come twice: those that are
// on their way when a node has to look for another sender of a piece that it passes on.
func TestSlowLinkCarriesWholeBlob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, rate = 4 << 20, 120 << 10
		o := newPacedRegistry(size, 2)
		d := o.blob
		ports := hosttest.NewPorts()
		ports.Narrow("node0", rate) // first of all, because nodes keep their connections open
		nodes, stop := startCrowdOn(t, ports, 6, 2, 1, o)
		defer stop()
		time.Sleep(40 * time.Second)
		seed := nodes[0]
		if err := seed.pull(d); err != nil {
			t.Fatal(err)
		}
		o.Intercept(origintest.Blobs, origintest.Status(http.StatusNotFound)) // or it would win a race
		time.Sleep(time.Second)
		var pulls errgroup.Group
		began := time.Now()
		for _, c := range nodes {
			if c.zone != seed.zone {
				pulls.Go(func() error { return c.pull(d) })
			}
		}
		if err := pulls.Wait(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took < size/rate*time.Second {
			t.Errorf("after %v: the blob has not come over the slow link", took)
		}
		var in, duplicate int64
		for _, c := range nodes {
			s := c.x.Status()
			in += s.BytesIn.OtherZone
			duplicate += s.DuplicateBytes
		}
		if in > size*17/16 || duplicate > size/4 || o.sent.Load() != size {
			t.Errorf("a blob of %d bytes: %d came into the zone, %d from the origin, %d were duplicates", size, in, o.sent.Load(), duplicate)
		}
	})
}
