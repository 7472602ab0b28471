package preheat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

var errTimeout = errors.New("job took longer than its time-out")

// runJob runs a job to its end. ctx ends if the job is cancelled, or if the node stops: then the
// file of the job still says queued, and the next run repeats it. A job during which the node has
// crashed too often fails at once.
func (m *Manager) runJob(ctx context.Context, j *job) {
	started, timeout := time.Now(), j.request.Timeout
	bounded, release := context.WithTimeoutCause(ctx, timeout, errTimeout)
	defer release()
	err := m.crashes.Run(j.ID.String(), func() error { return m.preheat(bounded, j) })
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case j.cancelRequested:
		j.endNodes(Cancelled, "cancelled")
		m.endJob(j, Cancelled, "cancelled")
	case ctx.Err() != nil:
		return
	case bounded.Err() != nil:
		j.endNodes(Failed, errTimeout.Error())
		m.endJob(j, Failed, fmt.Sprintf("%v of %v", errTimeout, timeout))
	case err != nil:
		m.endJob(j, Failed, err.Error())
	default:
		j.endNodes(Failed, "the node finished without having all blobs")
		state, reason := j.outcome()
		m.endJob(j, state, reason)
	}
	log.Infow("preheat ended", "job", j.ID, "ref", j.Image, "state", string(j.State), "err", j.Reason, "nodes", len(j.Nodes), "dur", time.Since(started))
}

// endNodes ends the job on all nodes where it has not ended, with the state s and this reason. The caller
// holds Manager.mu.
func (j *job) endNodes(s State, reason string) {
	for i := range j.Nodes {
		j.states[i].end(s, reason)
		if n := &j.Nodes[i]; !n.State.Ended() {
			n.State, n.Reason = s, reason
		}
	}
}

// outcome derives the final state of a job, and the reason for it, from the states on its nodes. The
// caller holds Manager.mu.
func (j *job) outcome() (State, string) {
	failed, skipped, first := 0, 0, ""
	for _, n := range j.Nodes {
		switch n.State {
		case Succeeded:
		case Skipped:
			skipped++
		default:
			failed++
			first = cmp.Or(first, fmt.Sprintf("%s (%s): %s", n.PeerID, n.Name, n.Reason))
		}
	}
	if skipped > 0 && skipped == len(j.Nodes) {
		return Failed, "no node takes the image: " + j.Nodes[0].Reason
	}
	if failed == 0 {
		return Succeeded, ""
	}
	what := "failed to fetch"
	if j.Keep {
		what = "cannot keep"
	}
	return Failed, fmt.Sprintf("%d of %d nodes %s the image, the first of them %s", failed, len(j.Nodes), what, first)
}

// preheat resolves the image of a job and has the nodes in its scope fetch it.
func (m *Manager) preheat(ctx context.Context, j *job) error {
	r := j.request
	c, authorization, err := m.resolve(ctx, r)
	if err != nil {
		return err
	}
	if !c.Private && !r.Image.Model { // the hub gets the token for public files only if it limits anonymous requests
		authorization = ""
	}
	others, incomplete := m.candidates(ctx, r.Scope)
	if len(incomplete) > 0 {
		log.Warnw("preheat may miss hosts: no node of their zone has listed its members", "job", j.ID, "zones", incomplete)
	}
	nodes, leftOut, err := m.chooseNodes(ctx, r.Scope, c.Private, others)
	if err != nil {
		return err
	}
	inScope := func(n Member) bool { return true }
	if here := slices.ContainsFunc(nodes, func(n Member) bool { return n.ID == m.cfg.Self.ID }); c.Private && !here {
		// Nodes without credentials get a private image from this node, so this node fetches it
		// too.
		nodes = slices.Insert(nodes, 0, m.cfg.Self)
		inScope = func(n Member) bool { return n.ID != m.cfg.Self.ID }
	}
	m.assign(j, c, nodes, leftOut, incomplete)
	o := newOrder(r, c)
	slots := make(chan struct{}, maxActive)
	var all sync.WaitGroup
	for i, n := range nodes {
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			all.Wait()
			return ctx.Err()
		}
		all.Go(func() {
			defer func() { <-slots }()
			o := o
			if !inScope(n) {
				o.Unpack = ""
				o.Wish = 0
			}
			ctx, stop := m.whileSupplied(ctx, j, i)
			defer stop()
			note, err := m.fetchOn(ctx, n, o, authorization, func(r report) { m.record(j, i, r) })
			if err != nil && errors.Is(context.Cause(ctx), errNotSupplied) {
				err = errNotSupplied
			}
			m.finishNode(j, i, note, err)
		})
	}
	all.Wait()
	return nil
}

// Resolve returns the contents of an image, as a job for this request would fetch it. It fails
// with the errors of Create, ErrUnknown, ErrDenied, ErrPlatform, or an error of the registry.
func (m *Manager) Resolve(ctx context.Context, r Request) (Contents, error) {
	r, err := m.validate(r)
	if err != nil {
		return Contents{}, err
	}
	r.attestations.deadline = time.Now().Add(resolvePatience)
	c, _, err := m.resolve(ctx, r)
	return c, err
}

// ResolveImage is like Resolve, but leaves out what only Docker pulls.
func (m *Manager) ResolveImage(ctx context.Context, r Request) (Contents, error) {
	r.attestations.skip = true
	return m.Resolve(ctx, r)
}

// resolve does what Resolve does, and also returns the Authorization header that it used. If the
// registry refuses the request's own header, it uses the operator's: Harbor's tokens are valid for
// 30 minutes, and a job may wait longer than that.
func (m *Manager) resolve(ctx context.Context, r Request) (c Contents, authorization string, err error) {
	platforms, err := parsePlatforms(r.Platforms)
	if err != nil {
		return c, "", err
	}
	if authorization, err = m.authorization(ctx, r); err != nil {
		return c, "", err
	}
	c, err = resolve(ctx, m.origin, r.Image, platforms, authorization, r.attestations)
	if errors.Is(err, ErrDenied) {
		if own, ok := m.operatorLogin(ctx, r.Image.Ref, authorization); ok {
			authorization = own
			c, err = resolve(ctx, m.origin, r.Image, platforms, authorization, r.attestations)
		}
	}
	if mayBePublic(r.Image, authorization, err) {
		public, failure := resolve(ctx, m.origin, r.Image, platforms, "", r.attestations)
		if failure == nil {
			c, authorization, err = public, "", nil
		}
	}
	if err == nil {
		err = r.Files.choose(&c)
	}
	return c, authorization, err
}

// mayBePublic reports whether to try an image without credentials, after they have failed with
// err. Token servers refuse an expired password even for public images.
func mayBePublic(i Image, authorization string, err error) bool {
	return !i.Model && authorization != "" && errors.Is(err, oci.ErrUnauthorized)
}

// authorization returns the Authorization header for the registry: the request's, else the
// operator's.
func (m *Manager) authorization(ctx context.Context, r Request) (string, error) {
	if r.Authorization != "" {
		return r.Authorization, nil
	}
	own, err := m.origin.Authorization(ctx, r.Image.Ref)
	if err != nil {
		return "", fmt.Errorf("%w: %w", errCredentials, err)
	}
	return own, nil
}

// operatorLogin returns the operator's Authorization header after the registry has refused another
// one. ok is false if the refused header was the operator's own.
func (m *Manager) operatorLogin(ctx context.Context, ref oci.Ref, refused string) (header string, ok bool) {
	own, err := m.origin.Authorization(ctx, ref)
	if err != nil {
		log.Warnw("cannot read the node's own credentials", "origin", ref.Registry, "err", err)
		return "", false
	}
	return own, own != refused
}

// assign records what a job has to fetch, and on which nodes. The untrusted seeds follow those
// nodes, and are skipped.
func (m *Manager) assign(j *job, c Contents, nodes, untrusted []Member, incompleteZones []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	j.Digest, j.Layers, j.LeftOut, j.Private = c.Digest, c.Layers, c.LeftOut, c.Private
	j.IncompleteZones = incompleteZones
	for _, n := range nodes {
		j.Nodes = append(j.Nodes, Node{PeerID: n.ID.String(), Name: n.Name, Zone: n.Zone, State: Queued})
		j.states = append(j.states, newBlobStates(len(c.Layers)))
	}
	for _, n := range untrusted {
		j.Nodes = append(j.Nodes, Node{PeerID: n.ID.String(), Name: n.Name, Zone: n.Zone, State: Skipped, Reason: skipped(errUntrusted).Error()})
		j.states = append(j.states, blobStates{})
	}
}

// fetchOn has a node fetch the blobs of an order, and calls tell with their progress.
func (m *Manager) fetchOn(ctx context.Context, n Member, o fetchOrder, authorization string, tell func(report)) (note string, err error) {
	if n.ID == m.cfg.Self.ID {
		return m.fetchAndConfirm(ctx, n.ID, o, authorization, tell)
	}
	return m.fetchAt(ctx, n, o, tell)
}

// record records the progress of a blob at a node, which is named by its position in the job.
func (m *Manager) record(j *job, node int, r report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	j.Updated, j.reported = time.Now().UTC(), time.Now()
	n := &j.Nodes[node]
	if n.State == Queued {
		n.State = Running
	}
	j.states[node].set(r, j.Layers[r.Layer].Size)
}

// finishNode sets the final state of a node that no longer works on the job. It follows from the states
// of the blobs, and from the result of fetchOn.
func (m *Manager) finishNode(j *job, node int, note string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	j.Updated = time.Now().UTC()
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return // the job was interrupted, and runJob sets state and reason
	}
	n := &j.Nodes[node]
	blobs := j.states[node].all(j.Layers)
	blobs = j.leaveOutAttestations(blobs)
	missing := slices.IndexFunc(blobs, func(l NodeLayer) bool { return l.State != Succeeded })
	failed := slices.IndexFunc(blobs, func(l NodeLayer) bool { return l.State == Failed })
	blobsSuffice := !j.Unpack && !j.Keep
	switch {
	case errors.Is(err, ErrSkipped):
		n.State, n.Reason, j.states[node] = Skipped, clip(err.Error()), blobStates{}
	case missing < 0 && (err == nil || blobsSuffice):
		n.State, n.Note, j.states[node] = Succeeded, note, blobStates{}
	case failed >= 0 && (err == nil || errors.Is(err, ErrUnpack)):
		n.State, n.Reason = Failed, blobs[failed].Reason
	case err != nil:
		n.State, n.Reason = Failed, clip(err.Error())
	}
	// In all other cases the job was interrupted, and runJob sets state and reason.
}

// leaveOutAttestations takes the states of the job's blobs at a node. It adds the failed blobs of
// attestations to LeftOut, and returns the other states. The caller holds Manager.mu.
func (j *job) leaveOutAttestations(blobs []NodeLayer) (rest []NodeLayer) {
	for i, b := range blobs {
		switch {
		case b.State != Failed || !j.Layers[i].Attestation:
			rest = append(rest, b)
		case !slices.ContainsFunc(j.LeftOut, func(l LeftOut) bool { return l.Digest == b.Digest }):
			j.LeftOut = append(slices.Clip(j.LeftOut), LeftOut{b.Digest, clip(incompleteAttestation + ": " + b.Reason)})
		}
	}
	return rest
}
