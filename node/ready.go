package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// joinTimeout is how long, at most, a node that has found the mesh waits for connections to its
// members before it is ready.
const joinTimeout = 10 * time.Second

// awaitMesh waits until the node is ready for pulls: the search for the mesh has ended, and the
// node is connected to all members that it needs (joining returns false). Before that, the node
// would ask too few peers, and read blobs from the registry that they have. awaitMesh returns
// false if ctx ends first.
func awaitMesh(ctx context.Context, searched <-chan struct{}, joining func() bool) bool {
	select {
	case <-searched:
	case <-ctx.Done():
		return false
	}
	for end := time.Now().Add(joinTimeout); joining() && time.Now().Before(end); {
		if !sleep.For(ctx, searchPoll) {
			return false
		}
	}
	return true
}

// readiness is what /readyz reports. It is safe for concurrent use.
type readiness struct {
	whyNot atomic.Pointer[string] // nil while the node is ready
}

func newReadiness() *readiness {
	r := new(readiness)
	r.setNotReady("starting")
	return r
}

func (r *readiness) setReady() { r.whyNot.Store(nil) }

func (r *readiness) setNotReady(reason string) { r.whyNot.Store(&reason) }

// check returns nil if the node is ready, else why it is not.
func (r *readiness) check() error {
	if reason := r.whyNot.Load(); reason != nil {
		return errors.New(*reason)
	}
	return nil
}
