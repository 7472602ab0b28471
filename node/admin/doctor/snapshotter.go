package doctor

import (
	"context"
	"strings"
	"time"
)

// checkSnapshotter reports images whose layers bypass the node. It names no image, because that
// may be private.
func (n *Node) checkSnapshotter(ctx context.Context) []Check {
	registries := n.Bypassed(ctx, time.Now().Add(-time.Hour))
	if len(registries) == 0 {
		return nil
	}
	return one(Warn, "layers", "within the last hour containerd got an image of "+strings.Join(registries, ", ")+
		" here, but none of its layers: it had them all, or a snapshotter bypasses meshd to read them",
		"if this host runs a snapshotter such as stargz, SOCI or nydus, give it the settings and logins of docs/lazy.md")
}
