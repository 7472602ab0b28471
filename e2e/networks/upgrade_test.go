//go:build linux

package networks

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// longestPull leaves room for a busy machine. A node that waits for a peer of another protocol
// needs 18 s or more.
const longestPull = 12 * time.Second

// upgrade is a mesh of the last release, in which only the seed and one host have egress.
type upgrade struct {
	*cloud
	seed           *host
	open           worker
	walled1st      worker // is upgraded before the seed
	walled2nd      worker // is upgraded after it
	numberOfImages int
}

func TestUpgradeNodeByNode(t *testing.T) {
	u := &upgrade{cloud: newCloud(newLab(t))}
	u.program = harness.LastMeshd(t)
	u.seed = u.host("seed", seedIP).start("--seed", "--seed-tunnel", u.seedLogin(harness.Password))
	u.open = u.worker(0, u.seed)
	u.walled1st = u.worker(1, u.seed).wallIn("drop")
	u.walled2nd = u.worker(2, u.seed).wallIn("reject")
	all := []worker{u.open, u.walled1st, u.walled2nd}
	u.pullOn("the last release", all...)

	// The host crashes, so the old nodes still take it for a member when it is back.
	u.pullDuring("upgrade of the first host", u.walled1st.process.Kill, u.open, u.walled2nd)
	u.startUpgraded(u.walled1st.host)
	u.pullOn("a new host and an old seed", all...)
	u.seed.waitUntilSees(u.walled1st.host, "gone", isDisconnected)
	u.walled1st.waitUntilSays("doctor", "speak another protocol: seed (")
	u.walled1st.waitUntilSays("fleet", "seed (", "speaks another protocol") // its zone is known only if it was saved before the crash
	u.restart(u.seed)
	u.pullOn("a restart of the old seed", u.walled1st)

	// Hosts without egress cannot pull while their only seed is down, whatever the releases.
	u.pullDuring("upgrade of the seed", u.seed.leave, u.open)
	u.startUpgraded(u.seed)
	u.pullOn("old hosts and a new seed", all...)
	waitConnected(u.seed, u.walled1st.host)
	u.restart(u.seed)
	u.pullOn("a restart of the new seed", u.walled2nd)
	u.restart(u.walled2nd.host)
	u.pullOn("a restart of an old host", u.walled2nd)
	u.checkNothingIsShared(u.walled1st, u.open)

	u.pullDuring("upgrade of the second host", u.open.leave, u.walled1st, u.walled2nd)
	u.startUpgraded(u.open.host)
	u.walled2nd.leave()
	u.startUpgraded(u.walled2nd.host)
	waitConnected(u.seed, u.open.host, u.walled1st.host, u.walled2nd.host)
	u.seed.waitUntilSays("fleet", "4 of 4 hosts answered")
	img, before := u.newImages()[1], u.registry.BlobBytes.Load()
	for _, w := range all {
		w.mustPull(img)
	}
	if got := u.registry.BlobBytes.Load() - before; got != img.Size {
		t.Errorf("after the upgrade, the registry has sent %d bytes of %d", got, img.Size)
	}
}

func (u *upgrade) startUpgraded(h *host) {
	h.program = harness.Meshd(u.t)
	u.startReady(h)
}

func (u *upgrade) restart(h *host) {
	h.leave()
	u.startReady(h)
}

func (u *upgrade) startReady(h *host) {
	h.start()
	h.waitFor("readiness", func() error { return h.get("/readyz", nil) })
}

// newImages returns a public image and a private one.
func (u *upgrade) newImages() []*harness.Image {
	u.numberOfImages++
	return []*harness.Image{
		u.push(fmt.Sprint("main.test/open/app", u.numberOfImages)),
		u.push(fmt.Sprint("main.test/private/app", u.numberOfImages)),
	}
}

// pullOn pulls new images on some hosts at once.
func (u *upgrade) pullOn(when string, workers ...worker) { u.startPulls(when, workers).Wait() }

// pullDuring is pullOn, and calls stop while the registry holds back the first blob.
func (u *upgrade) pullDuring(when string, stop func(), workers ...worker) {
	requested, stopped := make(chan struct{}), make(chan struct{})
	noteRequest := sync.OnceFunc(func() { close(requested) })
	u.beforeBlob.Store(new(func() {
		noteRequest()
		<-stopped
	}))
	defer u.startPulls(when, workers).Wait()
	defer close(stopped)
	select {
	case <-requested:
		stop()
	case <-time.After(patience):
		u.t.Errorf("%s: no blob was requested", when)
	}
}

func (u *upgrade) startPulls(when string, workers []worker) *sync.WaitGroup {
	images := u.newImages()
	harness.Tool(u.t, "./cripull") // its build does not count as waiting
	pulls := new(sync.WaitGroup)
	for _, w := range workers {
		pulls.Go(func() {
			for _, img := range images {
				began := time.Now()
				err := w.criPull(img.Repo, harness.User, harness.Password)
				took := time.Since(began).Round(time.Millisecond)
				u.t.Logf("%s: %s has pulled %s in %v", when, w.name, img.Repo, took)
				if err != nil || took > longestPull {
					u.t.Errorf("%s: the pull on %s has failed or waited: %v", when, w.name, err)
				}
			}
		})
	}
	return pulls
}

// checkNothingIsShared has an image pulled by a new host and an old one, each of them first once.
func (u *upgrade) checkNothingIsShared(upgraded, old worker) {
	for i, order := range [][]worker{{upgraded, old}, {old, upgraded}} {
		img := u.newImages()[i]
		for _, w := range order {
			before := u.registry.BlobBytes.Load()
			w.mustPull(img)
			if got := u.registry.BlobBytes.Load() - before; got < img.Size {
				u.t.Errorf("the registry has sent only %d bytes of %s for %s", got, img.Repo, w.name)
			}
		}
	}
}
