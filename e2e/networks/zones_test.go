//go:build linux

package networks

import (
	"fmt"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// Zone one has the seed and a worker. Zone two has two workers.
func TestZonesKeepTheirPiecesUntilTheRegistryIsAway(t *testing.T) {
	c := newCloud(newLab(t))
	c.env = append(c.env, "MESHD_KEEP_IN_ZONE=true")
	seed := c.host("seed", seedIP).start("--seed", listMain)
	near, far, farToo := c.worker(0, seed), c.worker(1, seed, "--zone=two"), c.worker(2, seed, "--zone=two")
	hosts := []*host{seed, near.host, far.host, farToo.host}
	waitConnected(hosts...)
	crossed := func() (n int64) {
		for _, h := range hosts {
			var s testbed.Status
			harness.Must(t, h.get("/v1/status", &s))
			n += s.BytesOut.OtherZone
		}
		return n
	}

	public, private := c.push("main.test/open/app"), c.push("main.test/private/app")
	for _, w := range []worker{far, near, farToo} {
		w.mustPull(public, private)
	}
	if got, want := c.registry.BlobBytes.Load(), 2*(public.Size+private.Size); got != want {
		t.Errorf("the registry has sent %d bytes, want %d", got, want)
	}
	if n := crossed(); n != 0 {
		t.Errorf("%d bytes have gone to another zone", n)
	}

	onlyNear := c.push("main.test/open/tool")
	near.mustPull(onlyNear)
	seed.waitUntilSays("cache ls", onlyNear.Repo+":latest")
	c.away.Store(true)
	far.mustPull(onlyNear)
	seed.waitFor("the count of bytes to zone two", func() error {
		if n := crossed(); n < onlyNear.Size {
			return fmt.Errorf("%d of %d bytes", n, onlyNear.Size)
		}
		return nil
	})
}
