package preheat

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	// stallTime is how long a node may report no progress before the jobs that wait for it give up
	// their slots.
	stallTime = 10 * time.Second
	// maxProgressed is the number of nodes for which the time of the last progress is remembered.
	maxProgressed = 4096
)

// runJobs starts queued jobs whenever there is room for them, until ctx ends. Then it waits for
// those that run.
func (m *Manager) runJobs(ctx context.Context) {
	if m.cfg.Settled != nil {
		select {
		case <-m.cfg.Settled:
		case <-ctx.Done():
		}
	}
	var running sync.WaitGroup
	defer running.Wait()
	for ctx.Err() == nil {
		m.startJobs(ctx, &running)
		select {
		case <-m.woken:
		case <-ctx.Done():
		}
	}
}

// wake makes runJobs look at the queue.
func (m *Manager) wake() {
	select {
	case m.woken <- struct{}{}:
	default:
	}
}

// startJobs starts each queued job that gets a slot, the oldest first.
func (m *Manager) startJobs(ctx context.Context, running *sync.WaitGroup) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, j := range m.byAge {
		if j.State != Queued {
			continue
		}
		release, ok := m.running.Try(j.request.Image.Registry, j.Image)
		if !ok {
			continue
		}
		jobCtx, cancel := context.WithCancel(ctx)
		j.State, j.Updated, j.cancel = Running, time.Now().UTC(), cancel
		running.Go(func() {
			defer cancel()
			m.runJob(jobCtx, j)
		})
		running.Go(func() {
			m.awaitEndOrStall(jobCtx, j)
			release()
			m.wake()
		})
	}
}

// awaitEndOrStall returns when a job needs its slot no longer: when ctx ends, or when the job only
// waits for other nodes that hang.
func (m *Manager) awaitEndOrStall(ctx context.Context, j *job) {
	for sleep.For(ctx, stallTime) && !m.stalled(j) {
	}
}

// stalled reports whether a job only waits for other nodes that have lately reported no progress.
// A node that is busy with another job is slow, not stalled, and more orders would only time out
// there. A node that has all blobs is not stalled either, because its runtime reports nothing
// while it unpacks them.
func (m *Manager) stalled(j *job) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	self := m.cfg.Self.ID.String()
	for i, n := range j.Nodes {
		last, _ := m.progressed.Peek(n.PeerID)
		unpacks := j.Unpack && !slices.Contains(j.states[i].arrived, false)
		if !n.State.Ended() && (n.PeerID == self || unpacks || time.Since(last) < stallTime) {
			return false
		}
	}
	return len(j.Nodes) > 0
}
