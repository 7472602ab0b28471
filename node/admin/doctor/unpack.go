package doctor

import (
	"context"
	"errors"

	tools "github.com/meshd-project/meshd/internal/runtimes/unpack"
	"github.com/meshd-project/meshd/seed/unpack"
)

// checkUnpack checks the runtime's socket, and says how the clients of this host could unpack
// layers faster. That advice has the level OK: slower unpacking is not a fault, and a node in a
// container sees only the container's files.
func (n *Node) checkUnpack(ctx context.Context) []Check {
	out := n.checkRuntime(ctx)
	for _, advice := range tools.AdviceHere(ctx) {
		out = append(out, one(OK, "unpacking", advice, "")...)
	}
	return out
}

// checkRuntime checks whether the node can have the container runtime unpack images.
func (n *Node) checkRuntime(ctx context.Context) []Check {
	socket := n.Config.Preheat.RuntimeSocket
	if socket == "" {
		return nil
	}
	switch err := unpack.Check(ctx, socket); {
	case errors.Is(err, unpack.ErrForbidden):
		return one(Fail, "runtime", "meshd may not open "+socket+", so it unpacks no images", unpack.HowToAllow(socket))
	case err != nil:
		return one(Warn, "runtime", firstLine(err), "start the runtime, or correct --runtime-socket")
	}
	return one(OK, "runtime", "answers at "+socket, "")
}
