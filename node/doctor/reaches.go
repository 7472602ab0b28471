package doctor

import (
	"context"

	"github.com/meshd-project/meshd/seed/origin"
)

// Reaches reports whether a client gets a response from a registry, by the same test as Probe.
func Reaches(ctx context.Context, c *origin.Client, registry string) bool {
	n := Node{Origin: c}
	return obstacleOf(n.askRegistry(ctx, registry, "")) == NoObstacle
}
