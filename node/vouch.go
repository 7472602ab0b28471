package node

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/dht"
	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/access"
	"github.com/meshd-project/meshd/node/tags"
	"github.com/meshd-project/meshd/seed/keep"
	"github.com/meshd-project/meshd/seed/preheat"
)

// pinAge is the age that a node reports for a pinned image, so that every real answer of the registry
// is younger and wins.
const pinAge = 360 * 24 * time.Hour

// vouchers asks trusted nodes about the repositories of --vouch. It implements mirror.Vouchers.
type vouchers struct {
	search *meshSearch
	tags   *tags.Tags
	store  *store.Store
	dht    *dht.DHT
	stale  time.Duration // for how long the registry's answer holds in an outage
}

func (v vouchers) Vouch(ctx context.Context, ref oci.Ref, reference string, pinned bool) (digest.Digest, access.Word, error) {
	if err := v.search.wait(ctx); err != nil {
		return "", access.Word{}, err
	}
	q := tags.Question{Name: tagName(ref, mirror.VouchPrefix+reference), MaxAge: pinAge + time.Hour, Kind: tags.Held}
	if pinned {
		q.Kind = tags.Pinned
	}
	a, err := v.tags.Recall(ctx, q)
	w := access.Word{From: a.From.String(), At: time.Now(), Private: a.Private, Pinned: pinned}
	if time.Since(a.At) < pinAge-time.Hour {
		w.Until = a.At.Add(min(v.stale, pinAge))
	}
	return a.Digest, w, err
}

func (v vouchers) Uses(ref oci.Ref, reference string, d digest.Digest) {
	v.tags.Use(tagName(ref, mirror.VouchPrefix+reference), d, tags.Learn)
}

func (v vouchers) Hold(ref oci.Ref, d digest.Digest, mediaType string, data []byte) {
	name, err := store.Scoped(ref.Registry, d)
	if err == nil {
		err = v.store.Put(name, mediaType, data)
	}
	if err != nil {
		log.Warnw("manifest not stored", "blob", d, "err", err)
		return
	}
	v.dht.Provide(name)
}

// privateHeadStart is how long openVouched looks for a blob under its private name alone.
const privateHeadStart = 500 * time.Millisecond

// openVouched opens a blob of a private image under its private or its public name, whichever peers
// deliver first. A host that has the public base of an image never fetches it under the private name.
func (b mirrorBlobs) openVouched(ctx context.Context, private exchange.Want) (*exchange.Handle, error) {
	public := private
	public.FromPeers, public.Origin = false, swarm.OriginRef{}
	ctx, found := context.WithCancel(ctx)
	defer found()
	var other *exchange.Handle
	var search sync.WaitGroup
	search.Go(func() {
		if sleep.For(ctx, privateHeadStart) {
			if other, _ = b.exchange.Open(ctx, public); other != nil {
				found()
			}
		}
	})
	h, err := b.exchange.Open(ctx, private)
	if err == nil {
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

// witness vouches to other nodes for the images that this node has seen, pinned or keeps.
type witness struct {
	mirror   *mirror.Mirror
	upstream *upstream
	store    *store.Store
	keeper   *late[*keep.Keeper]
	stale    time.Duration // for how long the registry's answer holds in an outage
}

// vouch answers a question about a tag or digest in the registry's place, if --vouch allows that here too.
// It waits until the node is complete.
func (w witness) vouch(ctx context.Context, ref oci.Ref, reference string, q tags.Question) (tags.Answer, error) {
	keeper, ok := w.keeper.await(ctx)
	if !ok || !oci.ValidRepository(ref.Repository) || !w.mirror.Vouches(ref) {
		return tags.Answer{}, tags.ErrUnknown
	}
	seen, _ := w.mirror.Seen(ref, reference)
	switch q.Kind {
	case tags.Learn:
		if time.Since(seen.At) > q.MaxAge && w.seeWithOwnLogin(ctx, ref, reference) == nil {
			seen, _ = w.mirror.Seen(ref, reference)
		}
		return w.holding(ref, seen.Digest, seen.At)
	case tags.Held:
		if a, err := w.holding(ref, seen.Digest, seen.At); err == nil && time.Since(seen.At) < min(w.stale, pinAge) {
			return a, nil
		}
		return w.pinnedOrKept(keeper, ref, reference)
	case tags.Pinned:
		// Some registries answer 404 to everybody who may not read an image.
		if a, err := w.pinnedOrKept(keeper, ref, reference); !a.Private || oci.IsGone(w.seeWithOwnLogin(ctx, ref, reference)) {
			return a, err
		}
	}
	return tags.Answer{}, tags.ErrUnknown
}

// holding returns the answer that names the manifest d, if that is on this disk.
func (w witness) holding(ref oci.Ref, d digest.Digest, at time.Time) (tags.Answer, error) {
	private, _ := store.Scoped(ref.Registry, d)
	for _, name := range []digest.Digest{d, private} {
		if info, err := w.store.Stat(name); err == nil && info.Complete && info.MediaType != "" {
			return tags.Answer{Digest: d, At: at, Private: name != d}, nil
		}
	}
	return tags.Answer{}, tags.ErrUnknown
}

// pinnedOrKept answers from the images that this node has pinned or keeps.
func (w witness) pinnedOrKept(keeper *keep.Keeper, ref oci.Ref, reference string) (tags.Answer, error) {
	parse := func(name string) (preheat.Image, bool) {
		i, err := preheat.ParseImage(name, w.upstream.defaultRegistry)
		return i, err == nil && i.Registry == ref.Registry && i.Repository == ref.Repository
	}
	at := time.Now().Add(-pinAge)
	for _, p := range w.store.Pins() {
		i, ok := parse(p.Name)
		if !ok {
			continue
		}
		for position, name := range p.Blobs { // the first is what the image's name stood for
			if d, _ := store.Content(name); d.String() == reference || position == 0 && i.Tag == reference {
				return w.holding(ref, d, at)
			}
		}
	}
	for _, wish := range keeper.Wishes() {
		if i, ok := parse(wish.Image); ok && keeper.Concerns(wish) {
			// Any member can make a wish, so only the registry's answer says what is in the repository.
			seen, ok := w.mirror.Seen(ref, cmp.Or(i.Digest.String(), i.Tag))
			if ok && (seen.Digest.String() == reference || i.Digest == "" && i.Tag == reference) {
				return w.holding(ref, seen.Digest, at)
			}
		}
	}
	return tags.Answer{}, tags.ErrUnknown
}

// seeWithOwnLogin is see with the operator's credentials. It fails if there are none.
func (w witness) seeWithOwnLogin(ctx context.Context, ref oci.Ref, reference string) error {
	authorization, err := w.upstream.client.Authorization(ctx, ref.Registry)
	if err != nil || authorization == "" {
		return cmp.Or(err, tags.ErrUnknown)
	}
	return w.see(ctx, ref, reference, authorization)
}

// see gets a manifest by tag or digest, so that this node holds it and Mirror.Seen knows it.
func (w witness) see(ctx context.Context, ref oci.Ref, reference, authorization string) (err error) {
	if d, invalid := digest.Parse(reference); invalid == nil {
		_, _, err = w.mirror.Manifest(ctx, ref, d, authorization)
	} else {
		_, _, _, err = w.mirror.ManifestNow(ctx, ref, reference, authorization)
	}
	return err
}
