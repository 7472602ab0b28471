package preheat

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// The methods in this file are for package keep, which works on this node alone and without jobs.

// Digest returns the digest of an image. For a tag, the answer may be that of another node and some
// minutes old, unless now is true. It fails with the errors of Resolve.
func (m *Manager) Digest(ctx context.Context, i Image, now bool) (digest.Digest, error) {
	if _, err := m.validate(Request{Image: i}); err != nil || i.Digest != "" {
		return i.Digest, err
	}
	authorization, err := m.authorization(ctx, Request{Image: i})
	if err != nil {
		return "", err
	}
	d, err := m.origin.Digest(ctx, i, authorization, now)
	if mayBePublic(i, authorization, err) {
		if public, err := m.origin.Digest(ctx, i, "", now); err == nil {
			return public, nil
		}
	}
	return d, err
}

// Has reports whether the image of a request is on this node with the digest d. If the request
// says so, the image has to be unpacked. Has also returns the blobs that the cache has to hold,
// which are none for an unpacked image. It fails like FetchHere.
func (m *Manager) Has(ctx context.Context, r Request, d digest.Digest) (here bool, blobs []Want, err error) {
	if r.Unpack && m.cfg.Runtime != nil {
		here, err = m.cfg.Runtime.Has(ctx, runtimeName(r.Image), d)
		if err != nil {
			return false, nil, fmt.Errorf("%w: %w", ErrUnpack, err)
		}
		return here, nil, nil
	}
	o, _, err := m.orderFor(ctx, r, d)
	if err != nil {
		return false, nil, err
	}
	return m.hasAll(o), o.wants(), nil
}

// Fits fails with ErrNoRoom if the cache cannot hold all these blobs at once.
func (m *Manager) Fits(ctx context.Context, blobs []Want) error {
	if !slices.ContainsFunc(blobs, func(w Want) bool { return !m.blobs.Has(w) }) {
		return nil
	}
	ctx, release := m.blobs.Hold(ctx, oci.Ref{}, nil)
	defer release()
	return m.blobs.Reserve(ctx, blobs)
}

func (m *Manager) hasAll(o fetchOrder) bool {
	return !o.incomplete && !slices.ContainsFunc(o.Layers, func(l Layer) bool { return !m.blobs.Has(o.want(l, "")) })
}

// FetchHere does on this node what a job for the request would, if its image had the digest d. The
// note is that of Node.Note. Besides the errors of Resolve it returns ErrSkipped, ErrUnpack, and
// those of Blobs.Fetch as text.
func (m *Manager) FetchHere(ctx context.Context, r Request, d digest.Digest) (note string, err error) {
	o, authorization, err := m.orderFor(ctx, r, d)
	if err != nil {
		return "", err
	}
	note, err = m.fetchHere(ctx, o, authorization, func(report) {})
	o.Layers = slices.DeleteFunc(slices.Clone(o.Layers), func(l Layer) bool { return !l.Attestation })
	if err == nil && !r.Unpack && !m.hasAll(o) {
		note = incompleteAttestation
	}
	return note, err
}

// orderFor returns the order for a request whose image has the digest d, and the Authorization
// header for it.
func (m *Manager) orderFor(ctx context.Context, r Request, d digest.Digest) (fetchOrder, string, error) {
	r, err := m.validate(r)
	if err != nil {
		return fetchOrder{}, "", err
	}
	exact := r
	exact.Image.Digest, exact.attestations.recent = d, true
	c, authorization, err := m.resolve(ctx, exact)
	if errors.Is(err, ErrPlatform) && r.ownPlatform {
		err = skipped(err)
	}
	return newOrder(r, c), authorization, err
}

// Hold tells the runtime which images this host keeps unpacked, and with which digests. It returns
// those that the runtime lacks.
func (m *Manager) Hold(ctx context.Context, images map[Image]digest.Digest) (gone []Image, err error) {
	if m.cfg.Runtime == nil {
		return nil, nil
	}
	names := make(map[string]digest.Digest)
	for i, d := range images {
		names[runtimeName(i)] = d
		if i.Digest != "" { // several images may have this name
			names[runtimeName(i)] = i.Digest
		}
	}
	lacking, err := m.cfg.Runtime.Hold(ctx, names)
	for i := range images {
		if slices.Contains(lacking, runtimeName(i)) {
			gone = append(gone, i)
		}
	}
	return gone, err
}

// CancelKept cancels this node's jobs for images that are no longer kept, according to kept. kept
// must not call the Manager.
func (m *Manager) CancelKept(kept func(Image, Scope) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, j := range slices.Clone(m.byAge) {
		if j.request.Kept && !j.State.Ended() && !kept(j.request.Image, j.Scope) {
			m.cancelJob(j)
		}
	}
}
