//go:build linux

package runtimes

import (
	"errors"
	"os/exec"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// doctorOutage returns nil if doctor says that the node could serve the image in an outage.
func (h *host) doctorOutage(n *harness.Node, img image) error {
	_, err := n.Run(h.t, "doctor", "--outage", img.ref)
	return err
}

// awaitDoctor waits until doctorOutage returns nil.
func (h *host) awaitDoctor(n *harness.Node, img image) {
	h.t.Helper()
	n.WaitFor(h.t, "doctor's ok", time.Minute, func() error { return h.doctorOutage(n, img) })
}

// The host has never pulled the image. Only the seed has it.
func TestPinnedImageSurvivesOutage(t *testing.T) {
	eachRuntime(t, func(h *host, r runtime) {
		z, img := h.startZone(), h.pushImage("team/pinned")
		r.setup()
		var exit *exec.ExitError
		if err := h.doctorOutage(z.own, img); !errors.As(err, &exit) || exit.ExitCode() != 1 {
			h.t.Errorf("doctor before the preheat: %v, want exit code 1", err)
		}
		z.seed.Preheat(h.t, img.ref)
		_, err := z.seed.Run(h.t, "pin", img.ref)
		harness.Must(h.t, err)
		h.awaitDoctor(z.own, img)

		h.hub.beginOutage()
		r.pull(img)
		h.checkOneCopy(img)
	})
}

// containerd fetches no attestations, and Docker 29 fails without them. So the seed fetches them.
func TestDockerGetsInOutageWhatOnlyContainerdPulled(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		d, z, img := startDocker(h, "{}"), h.startZone(), h.pushImage("team/app")
		d.setup()
		neighbour := h.generation.StartCRI(t, z.neighbour.Mirror())
		h.checkID(img, h.run(h.cripull, neighbour.Socket(), img.ref))
		h.awaitDoctor(z.own, img)

		h.hub.beginOutage()
		d.pull(img)
		h.checkOneCopy(img)
	})
}
