package preheat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// Nodes without credentials get a private image from the job's owner. If the owner fails to fetch it, they
// would wait for minutes. But some node may have credentials of its own, so they go on as long as any node
// makes progress.

// supplyTimeout is how long a job may make no progress after its owner has failed.
const supplyTimeout = 15 * time.Second

var errNotSupplied = errors.New("no node with credentials supplies the private image")

// whileSupplied returns a context for the work of one node. It ends with errNotSupplied if that node waits
// for blobs in vain after ownerFailed was closed.
func (m *Manager) whileSupplied(ctx context.Context, j *job, node int, ownerFailed <-chan struct{}) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-ownerFailed:
		case <-ctx.Done():
		}
		for sleep.For(ctx, time.Second) {
			if m.sinceReport(j) >= supplyTimeout && m.hasBlobIn(Running, j, node) {
				cancel(errNotSupplied)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

func (m *Manager) sinceReport(j *job) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(j.reported)
}

// hasBlobIn reports whether some blob of a job is in state s on a node.
func (m *Manager) hasBlobIn(s State, j *job, node int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(j.states[node].all(j.Layers), func(l NodeLayer) bool { return l.State == s })
}
