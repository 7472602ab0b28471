package preheat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// Nodes without credentials get a private image from the job's owner, or from another node that has
// credentials. If all of these have failed, the others would wait for minutes.

// supplyTimeout is how long such nodes still look for a peer that has the image.
const supplyTimeout = 15 * time.Second

var errNotSupplied = errors.New("no node with credentials supplies the private image")

// whileSupplied returns a context for the work of one node. The context ends with errNotSupplied
// if that node waits for blobs that no node can supply.
func (m *Manager) whileSupplied(ctx context.Context, j *job, node int) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for sleep.For(ctx, time.Second) {
			if m.waitsInVain(j, node) {
				cancel(errNotSupplied)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// waitsInVain reports whether a node waits for peers although the owner has failed, no other node reads
// the registry, and nothing has arrived anywhere for supplyTimeout.
func (m *Manager) waitsInVain(j *job, node int) bool {
	const owner = 0 // the first node of each job for a private image
	m.mu.Lock()
	defer m.mu.Unlock()
	failed := func(r report) bool { return r.State == Failed }
	fromPeers := func(r report) bool { return r.FromPeers }
	fromRegistry := func(r report) bool { return r.State == Running && !r.FromPeers }
	if time.Since(j.reported) < supplyTimeout || !j.states[node].anyBegun(fromPeers) || !j.states[owner].anyBegun(failed) {
		return false
	}
	return !slices.ContainsFunc(j.states, func(b blobStates) bool { return b.anyBegun(fromRegistry) })
}
