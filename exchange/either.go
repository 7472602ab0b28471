package exchange

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
)

// privateHeadStart is how long OpenEither looks for a blob under its private name alone.
const privateHeadStart = 500 * time.Millisecond

// OpenEither opens a private blob, or its copy with a public name if peers deliver that first. A host
// that has the public base of an image never fetches it under the private name.
func (x *Exchange) OpenEither(ctx context.Context, private Want, publicName digest.Digest) (*Handle, error) {
	public := private
	public.Digest, public.Origin, public.Authorization = publicName, swarm.OriginRef{}, ""
	public.FromPeers, public.Granted, public.MayPassOn = false, false, false
	if info, err := x.store.Stat(publicName); err == nil && info.Complete {
		return x.Open(ctx, public)
	}
	ctx, found := context.WithCancel(ctx)
	defer found()
	var other *Handle
	var search sync.WaitGroup
	search.Go(func() {
		if sleep.For(ctx, privateHeadStart) {
			if other, _ = x.Open(ctx, public); other != nil {
				found()
			}
		}
	})
	h, err := x.Open(ctx, private)
	if err == nil || errors.Is(err, store.ErrNoSpace) || oci.IsRefusal(err) {
		found()
	}
	search.Wait()
	switch {
	case other == nil:
		return h, err
	case err == nil:
		_ = h.Close()
	}
	return other, nil
}
