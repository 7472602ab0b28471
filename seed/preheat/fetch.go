package preheat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// Failed fetches are retried, with pauses that double each time.
const (
	maxAttempts = 5
	firstPause  = time.Second
)

// newOrder returns the order for an image with these contents.
func newOrder(r Request, c Contents) fetchOrder {
	// Older nodes find small files of a model by name only, as those of private ones.
	o := fetchOrder{Repository: r.Image.Repository, Private: c.Private || r.Image.Registry == HubRegistry, Layers: c.Layers}
	if !c.Private {
		o.Documents = slices.DeleteFunc(slices.Clone(c.Documents), func(d Document) bool { return !d.valid() })
	}
	if r.Unpack {
		o.Unpack = cmp.Or(r.Image.Tag, r.Image.Digest.String())
	}
	return o
}

// fetchHere fetches the blobs of an order to this node, then has the runtime unpack the image if the
// order says so. Whenever a blob makes progress, it calls tell. Several goroutines call tell. Errors
// wrap ErrUnpack; tell gets those of blobs.
func (m *Manager) fetchHere(ctx context.Context, o fetchOrder, authorization string, tell func(report)) error {
	var missing atomic.Bool
	m.fetchBlobs(ctx, o, authorization, func(r report) {
		if r.State == Failed {
			missing.Store(true)
		}
		tell(r)
	})
	switch {
	case o.Unpack == "" || ctx.Err() != nil:
		return nil
	case missing.Load():
		return fmt.Errorf("%w: a blob is missing", ErrUnpack)
	}
	return m.unpackHere(ctx, o, authorization)
}

// want returns a blob of the order in the form in which Blobs gets it.
func (o fetchOrder) want(l Layer, authorization string) Want {
	return Want{Repository: o.Repository, Digest: l.Digest, Size: l.Size, Private: o.Private, Authorization: authorization}
}

// imageKey tells the image of an order from the others of its registry. Orders have no tag, but
// the last blob is the image's configuration.
func (o fetchOrder) imageKey() string {
	if len(o.Layers) == 0 {
		return o.Name
	}
	return o.Name + "@" + o.Layers[len(o.Layers)-1].Digest.String()
}

func (m *Manager) fetchBlobs(ctx context.Context, o fetchOrder, authorization string, tell func(report)) {
	for _, d := range o.Documents {
		if err := m.blobs.Keep(o.Repository, d); err != nil {
			log.Warnw("manifest not stored", "blob", d.Digest, "err", err)
		}
	}
	if !o.Private {
		authorization = ""
	}
	var all sync.WaitGroup
	defer all.Wait()
	for i, l := range o.Layers {
		release, err := m.fetches.Wait(ctx, o.Registry, o.imageKey())
		if err != nil {
			return
		}
		want := o.want(l, authorization)
		all.Go(func() {
			defer release()
			m.fetchBlob(ctx, want, func(r report) { r.Layer = i; tell(r) })
		})
	}
}

// fetchBlob fetches one blob, with retries. Credentials that have expired are replaced by the
// operator's.
func (m *Manager) fetchBlob(ctx context.Context, w Want, tell func(report)) {
	var fetched int64
	for attempt := 1; ; attempt++ {
		tell(report{State: Running, Bytes: fetched})
		err := m.blobs.Fetch(ctx, w, func(n int64) {
			fetched = n
			tell(report{State: Running, Bytes: n})
		})
		switch {
		case err == nil:
			tell(report{State: Succeeded, Bytes: max(w.Size, fetched)})
			return
		case ctx.Err() != nil:
			return
		case errors.Is(err, ErrDenied) && w.Authorization != "":
			if own, ok := m.operatorLogin(ctx, w.Repository.Registry, w.Authorization); ok && own != "" {
				w.Authorization = own
				continue
			}
		}
		if attempt == maxAttempts || permanent(err) {
			log.Warnw("blob not preheated", "blob", w.Digest, "origin", w.Repository.Registry, "err", err)
			tell(report{State: Failed, Bytes: fetched, Reason: clip(err.Error())})
			return
		}
		if !sleep.For(ctx, firstPause<<(attempt-1)) {
			return
		}
	}
}

// permanent reports whether err is an error that a retry cannot help with.
func permanent(err error) bool {
	for _, e := range []error{ErrUnknown, ErrDenied, ErrNoRoom, ErrCorrupt, ErrInvalid, ErrUnlisted} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
