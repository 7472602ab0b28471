package preheat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

const (
	ownerTTL      = 30 * time.Minute // how long a node that has left is remembered as a possible owner of jobs
	ownerInterval = 30 * time.Second // how often the members are recorded
	maxQueries    = 256              // questions to all owners at once
	maxSearches   = 4                // censuses at once that look for an owner
)

// watchOwners records the members as possible owners of jobs, until ctx ends.
func (m *Manager) watchOwners(ctx context.Context) {
	tick := time.NewTicker(ownerInterval)
	defer tick.Stop()
	for {
		m.recordOwners(m.cfg.Members())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (m *Manager) recordOwners(members []Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	for tag, seen := range m.owners {
		if now.Sub(seen) > ownerTTL {
			delete(m.owners, tag)
		}
	}
	for _, n := range members {
		m.owners[tagOf(n.ID)] = now
	}
}

// askOwner sends a query for a job to the member that owns it, and returns the job. It fails with
// ErrAway if the owner does not answer or has left a short time ago, and with ErrNotFound if there
// is no such job.
func (m *Manager) askOwner(ctx context.Context, q jobQuery) (Job, error) {
	owners, err := m.findOwners(ctx, q.ID.tag())
	if err != nil {
		return Job{}, fmt.Errorf("%w: job %s", err, q.ID)
	}
	away, present := false, len(owners) > 0
	for _, n := range owners {
		job, err := m.askMember(ctx, n, q)
		if err == nil {
			return job, nil
		}
		if !errors.Is(err, ErrNotFound) {
			log.Infow("cannot reach the node that started a preheat job", "job", q.ID, "peer", n.ID, "err", err)
			m.farOwners.Remove(q.ID.tag())
			away = true
		}
	}
	m.mu.Lock()
	_, known := m.owners[q.ID.tag()]
	m.mu.Unlock()
	if away || known && !present {
		return Job{}, fmt.Errorf("%w: job %s", ErrAway, q.ID)
	}
	return Job{}, fmt.Errorf("%w: %s", ErrNotFound, q.ID)
}

// findOwners returns the members with a tag. Clients ask about a job again and again, so it remembers
// an owner for which it needed a census. It fails with ErrAway if too many censuses are running.
func (m *Manager) findOwners(ctx context.Context, tag uint32) (owners []Member, err error) {
	find := func(members []Member) bool {
		for _, n := range members {
			if tagOf(n.ID) == tag {
				owners = append(owners, n)
			}
		}
		return len(owners) > 0
	}
	known := m.cfg.Members()
	if m.recordOwners(known); find(known) || tag == m.tag {
		return owners, nil
	}
	if n, ok := m.farOwners.Get(tag); ok {
		return []Member{n}, nil
	}
	if !m.searches.TryAcquire(1) {
		return nil, ErrAway
	}
	defer m.searches.Release(1)
	if all, _ := m.cfg.Census(ctx); find(all) {
		m.recordOwners(owners)
		m.farOwners.Add(tag, owners[0])
	}
	return owners, nil
}

// askMember sends a query for a job to one member. It fails at once if too many queries to that
// member are open, because each caller occupies a slot of the admin port or the preheat address.
func (m *Manager) askMember(ctx context.Context, n Member, q jobQuery) (Job, error) {
	release, ok := m.queries.Try(string(n.ID))
	if !ok {
		return Job{}, refusal(answer{Refuse: refusedBusy}, oci.Ref{})
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	s, end, err := m.open(ctx, n, opening{Job: &q})
	if err != nil {
		return Job{}, err
	}
	defer end()
	var a answer
	if err := json.NewDecoder(io.LimitReader(s, maxFound)).Decode(&a); err != nil {
		return Job{}, err
	}
	switch {
	case a.Refuse != "":
		return Job{}, refusal(a, oci.Ref{})
	case a.Found == nil || a.Found.ID != q.ID:
		return Job{}, fmt.Errorf("%w: answer for another job", ErrInvalid)
	}
	return *a.Found, nil
}
