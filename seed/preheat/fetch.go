package preheat

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/internal/sleep"
)

// Failed fetches are retried, with pauses that double each time.
const (
	maxAttempts = 5
	firstPause  = time.Second
)

// newOrder returns the order for an image with these contents.
func newOrder(r Request, c Contents) fetchOrder {
	o := fetchOrder{Ref: r.Image.Ref, Private: c.Private, Layers: c.Layers}
	o.Tag, o.Root, o.Attestations = r.Image.Tag, c.Digest, c.Attested.Attestations
	o.incomplete = c.Attested.Err != nil
	if !c.Private {
		o.Documents = slices.DeleteFunc(slices.Clone(c.Documents), func(d Document) bool { return !d.valid() })
	}
	if r.Unpack {
		o.Unpack = r.Image.Reference()
	}
	if r.Kept {
		o.Kept = r.Image.String()
		o.Wish = r.Wish
	}
	if r.promisesReady() {
		o.Digest = c.Digest
		if r.ownPlatform {
			o.Platform = HostPlatform()
		}
	}
	return o
}

// fetchHere carries out an order on this node, for a job or for a kept image. Whenever a blob makes
// progress, it calls tell. Several goroutines call tell. Errors of an order to unpack wrap
// ErrUnpack or ErrSkipped, or are those of ctx. The note is that of Node.Note.
func (m *Manager) fetchHere(ctx context.Context, o fetchOrder, authorization string, tell func(report)) (note string, err error) {
	ctx, release := m.blobs.Hold(ctx, o.Ref, o.manifests())
	defer release()
	for _, d := range o.Documents {
		if err := m.blobs.Keep(o.Ref, d); err != nil {
			log.Warnw("manifest not stored", "blob", d.Digest, "err", err)
		}
	}
	if o.Unpack != "" && m.cfg.Runtime != nil {
		note, err = m.unpackHere(ctx, o, authorization, tell)
	} else {
		err = m.cacheHere(ctx, o, authorization, tell)
	}
	if err == nil {
		m.noteImage(ctx, o, authorization)
	}
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case o.Unpack == "", errors.Is(err, ErrSkipped):
		return "", err
	case err != nil:
		return "", fmt.Errorf("%w: %s", ErrUnpack, err.Error()) // a time-out in err is not that of ctx
	case m.cfg.Runtime != nil:
		return note, nil
	case m.cfg.Self.Seed:
		return "", fmt.Errorf("%w: a seed without the setting runtime-socket only fetches the layers", ErrSkipped)
	}
	return "", fmt.Errorf("%w: not allowed on that host: it lacks the setting runtime-socket", ErrUnpack)
}

// manifests returns the digests of the manifests that an order names.
func (o fetchOrder) manifests() (all []digest.Digest) {
	for _, d := range o.Documents {
		all = append(all, d.Digest)
	}
	if o.Root != "" {
		all = append(all, o.Root)
	}
	return all
}

// noteImage calls Config.Fetched for an order that this node has carried out.
func (m *Manager) noteImage(ctx context.Context, o fetchOrder, authorization string) {
	if m.cfg.Fetched == nil || o.Root == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	m.cfg.Fetched(ctx, Image{Ref: o.Ref, Tag: o.Tag, Digest: o.Root}, o.Attestations, o.Private, authorization)
}

// cacheHere fetches the blobs of an order into this node's cache, without unpacking them.
func (m *Manager) cacheHere(ctx context.Context, o fetchOrder, authorization string, tell func(report)) error {
	defer m.takeTurn(ctx, o)()
	if !o.forOtherPlatform() {
		return m.fetchAll(ctx, o, authorization, tell)
	}
	own, authorization, err := m.resolveOwn(ctx, o, authorization)
	if err != nil {
		return err
	}
	return m.fetchOwn(ctx, o, newOrder(Request{Image: Image{Ref: o.Ref}}, own), authorization, tell)
}

// takeTurn waits until this node may work on a kept image. For other orders it returns at once.
func (m *Manager) takeTurn(ctx context.Context, o fetchOrder) (end func()) {
	if o.Kept == "" || m.cfg.Turn == nil {
		return func() {}
	}
	return m.cfg.Turn(ctx, o.Kept)
}

// forOtherPlatform reports whether the blobs of an order are for the sender's platform, which
// differs from this node's.
func (o fetchOrder) forOtherPlatform() bool { return o.Platform != "" && o.Platform != HostPlatform() }

// resolveOwn returns the contents that the image of an order has for this node's platform, and the
// Authorization header for them. It fails with ErrSkipped if there are none.
func (m *Manager) resolveOwn(ctx context.Context, o fetchOrder, authorization string) (Contents, string, error) {
	r := Request{Image: Image{Ref: o.Ref, Digest: o.Digest}, Platforms: []string{HostPlatform()}, Authorization: authorization}
	r.attestations.recent = true
	c, authorization, err := m.resolve(ctx, r)
	if errors.Is(err, ErrPlatform) {
		err = skipped(err)
	}
	return c, authorization, err
}

// fetchOwn fetches the blobs of own, the order for this node's platform. It first fetches those of
// o, unless they are for another platform.
func (m *Manager) fetchOwn(ctx context.Context, o, own fetchOrder, authorization string, tell func(report)) error {
	if !o.forOtherPlatform() {
		if err := m.fetchAll(ctx, o, authorization, tell); err != nil {
			return err
		}
	}
	err := m.fetchAll(ctx, own, authorization, func(report) {})
	if err == nil {
		o.tellDone(tell)
	}
	return err
}

// tellDone reports that no blob of an order is left to fetch.
func (o fetchOrder) tellDone(tell func(report)) {
	for i, l := range o.Layers {
		tell(report{Layer: i, State: Succeeded, Bytes: max(l.Size, 0)})
	}
}

// fetchAll fetches the blobs of an order. Its error is the reason of the first that failed. If
// the blobs do not fit the cache together, all fail, and nothing is fetched or evicted.
func (m *Manager) fetchAll(ctx context.Context, o fetchOrder, authorization string, tell func(report)) error {
	if err := m.blobs.Reserve(ctx, o.wants()); err != nil {
		for i := range o.Layers {
			tell(report{Layer: i, State: Failed, Reason: clip(err.Error())})
		}
		return err
	}
	var reason atomic.Pointer[string]
	m.fetchBlobs(ctx, o, authorization, func(r report) {
		if r.State == Failed && !o.Layers[r.Layer].Attestation {
			reason.CompareAndSwap(nil, &r.Reason)
		}
		tell(r)
	})
	if r := reason.Load(); r != nil {
		return errors.New(*r)
	}
	return ctx.Err()
}

// want returns a blob of the order in the form in which Blobs gets it.
func (o fetchOrder) want(l Layer, authorization string) Want {
	return Want{Ref: o.Ref, Digest: l.Digest, Size: l.Size, Private: o.Private, Authorization: authorization}
}

// wants returns all blobs of the order, without credentials.
func (o fetchOrder) wants() []Want {
	wants := make([]Want, len(o.Layers))
	for i, l := range o.Layers {
		wants[i] = o.want(l, "")
	}
	return wants
}

// imageKey returns a key that distinguishes the image of an order from other images of its
// registry. Orders may have no tag, but the last blob is usually a configuration, which no other
// image has.
func (o fetchOrder) imageKey() string {
	if len(o.Layers) == 0 {
		return o.Repository
	}
	return o.Repository + "@" + o.Layers[len(o.Layers)-1].Digest.String()
}

// usesCredentials reports whether a node reads with its credentials. The hub gets a token for a public
// file only if it limits anonymous requests.
func (o fetchOrder) usesCredentials() bool { return o.Private || o.Model }

func (m *Manager) fetchBlobs(ctx context.Context, o fetchOrder, authorization string, tell func(report)) {
	if !o.usesCredentials() {
		authorization = ""
	}
	var all sync.WaitGroup
	defer all.Wait()
	for i, l := range o.Layers {
		release, err := m.slotsFor(l).Wait(ctx, o.Registry, o.imageKey())
		if err != nil {
			return
		}
		want, attempts := o.want(l, authorization), maxAttempts
		if l.Attestation {
			attempts = 1 // the exchange has retries too, and the image should not wait for more
		}
		all.Go(func() {
			defer release()
			m.fetchBlob(ctx, want, attempts, o.fromOwner, func(r report) { r.Layer = i; tell(r) })
		})
	}
}

// slotsFor returns the slots that limit the fetch of a blob.
func (m *Manager) slotsFor(l Layer) *share.Slots {
	if l.Size > 0 && l.Size <= smallBlob {
		return m.small
	}
	return m.fetches
}

// fetchBlob fetches one blob, with retries. Credentials that have expired are replaced by the
// operator's. With fromOwner, a node whose credentials are refused goes on without them, and gets
// the blob from peers.
func (m *Manager) fetchBlob(ctx context.Context, w Want, attempts int, fromOwner bool, tell func(report)) {
	var fetched int64
	progress := func(n int64) {
		fetched = n
		tell(report{State: Running, Bytes: n, FromPeers: w.Private && w.Authorization == ""})
	}
	for attempt := 1; ; attempt++ {
		progress(fetched)
		err := m.blobs.Fetch(ctx, w, progress)
		switch {
		case err == nil:
			tell(report{State: Succeeded, Bytes: max(w.Size, fetched)})
			return
		case ctx.Err() != nil:
			return
		case errors.Is(err, ErrDenied) && w.Authorization != "":
			if own, ok := m.operatorLogin(ctx, w.Ref, w.Authorization); ok && own != "" {
				w.Authorization = own
				continue
			}
			if fromOwner {
				log.Warnw("the node's own credentials were refused, getting the blob from peers", "blob", w.Digest, "origin", w.Ref.Registry)
				w.Authorization = ""
				continue
			}
		}
		if attempt >= min(attempts, attemptsAfter(err)) {
			log.Warnw("blob not preheated", "blob", w.Digest, "origin", w.Ref.Registry, "err", err)
			tell(report{State: Failed, Bytes: fetched, Reason: clip(err.Error())})
			return
		}
		if !sleep.For(ctx, firstPause<<(attempt-1)) {
			return
		}
	}
}

// attemptsAfter returns how often a blob is tried in all if its fetch fails with err.
func attemptsAfter(err error) int {
	for _, permanent := range []error{ErrUnknown, ErrDenied, ErrNoRoom, ErrInvalid, ErrUnlisted} {
		if errors.Is(err, permanent) {
			return 1
		}
	}
	if errors.Is(err, ErrCorrupt) {
		return 2 // a single response may have been bad, but each attempt costs the whole blob
	}
	return maxAttempts
}
