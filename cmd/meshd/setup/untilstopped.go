package setup

import (
	"context"
	"slices"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/mounts"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/sleep"
)

// keepInterval is how often setup checks whether its files are still there and current.
const keepInterval = 2 * time.Second

// keepUntilStopped sets containerd up, repairs the setup until ctx ends, and then undoes it.
//
// A pod reaches CertsDir through a mount, which stays with the old folder if the host replaces that,
// as Bottlerocket does. Then this function fails, so that the kubelet restarts the container with a
// new mount.
func (c *containerdCommand) keepUntilStopped(ctx context.Context, std cli.Streams, h host) error {
	h.inPod = len(c.Registry) == 0
	mounted := mounts.Find(h.path(c.CertsDir))
	if err := c.setUp(ctx, std, h); err != nil {
		return err
	}
	for sleep.For(ctx, keepInterval) {
		if mounted.Replaced() != "" {
			return mounts.ReplacedError(c.CertsDir)
		}
		if !c.isLost(h) {
			continue
		}
		if err := c.setUp(ctx, std, h); err != nil {
			safetext.Fprintf(std.Err, "cannot set containerd up again: %v\n", err)
		}
	}
	c.Undo = true
	c.namedFlags = namedFlags{} // all registries
	return c.setUp(context.WithoutCancel(ctx), std, h)
}

// isLost reports whether somebody has removed what setup wrote to CertsDir. Talos removes all that is not
// its own there when its registry settings change.
func (c *containerdCommand) isLost(h host) bool {
	if c.CertsDir == "" {
		return false
	}
	edits, err := c.edits(hostsParts(h, []string{c.CertsDir}))
	return err == nil && slices.ContainsFunc(edits, edit.changes)
}
