//go:build linux

package networks

import (
	"regexp"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// wallIn makes a firewall drop or reject what the worker sends to the cloud.
func (w worker) wallIn(verdict string) worker {
	w.nft("table inet wall { chain out { type filter hook output priority 0; ip daddr " + registryIP + " " + verdict + "; }; }")
	return w
}

func TestOnlyTheSeedNeedsAWayOut(t *testing.T) {
	c := newCloud(newLab(t))
	seed := c.host("seed", seedIP).start("--seed", "--seed-tunnel", c.seedLogin(harness.Password))
	public, private := c.push("main.test/open/stored"), c.push("main.test/private/app")
	for i, verdict := range []string{"drop", "reject"} {
		w := c.worker(i, seed).wallIn(verdict)
		w.mustBeRefused(private)
		size := w.mustPull(public, private)
		if got := c.registry.BlobBytes.Load(); got != size {
			t.Errorf("the registry has sent %d bytes of %d", got, size)
		}
		var s testbed.Status
		harness.Must(t, w.get("/v1/status", &s))
		if s.BytesIn.Zone < size {
			t.Errorf("layers have come through the tunnel: %+v", s.BytesIn)
		}
	}
}

func TestTunnelLeadsOnlyWhereTheOperatorAllows(t *testing.T) {
	c := newCloud(newLab(t))
	seed := c.host("seed", seedIP).start("--seed", listMain)
	w := c.worker(0, seed).wallIn("reject")
	restartSeed := func(flag string) {
		seed.leave()
		w.waitUntilSees(seed, "gone", isDisconnected)
		waitConnected(seed.start(append(seed.flags, flag)...), w.host)
	}
	private, other := c.push("main.test/private/stored"), c.push("other.test/open/app")
	if w.criPull(c.push("main.test/open/first").Repo) == nil {
		t.Error("a seed without --seed-tunnel has carried a connection")
	}

	restartSeed("--seed-tunnel")
	if w.criPull(other.Repo) == nil || c.hasSeen("other.test") {
		t.Error("the seed has connected to a registry that it does not list")
	}
	if !strings.Contains(w.process.Output(), "setting seed-tunnel-allow") {
		t.Error("the host's log does not name the setting")
	}

	// The seed has no login, so the layers take the tunnel too.
	restartSeed("--seed-tunnel-allow=storage.test")
	w.mustPull(private)
	c.checkSent(private.Image, 0, nil)
}

// registry.k8s.io redirects the requests for manifests too.
func TestSeedReadsManifestsThatTheTunnelRefuses(t *testing.T) {
	c := newCloud(newLab(t))
	w := c.worker(0, c.host("seed", seedIP).start("--seed", "--seed-tunnel", listMain)).wallIn("drop")
	w.mustPull(c.push("main.test/open/moved"))
	if !regexp.MustCompile(`add it to --seed-tunnel-allow.*storage.test`).MatchString(w.process.Output()) {
		t.Error("the host's log does not say what to allow")
	}
}
