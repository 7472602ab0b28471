package keep

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/seed/preheat"
)

// maxExchanges is how often Confirm asks for a wish. The owner of a job may be busy with others.
const maxExchanges = 5

// Confirm returns nil if this node can keep an image without help, and otherwise the reason.
// version is the version of the wish, which the node from has. A new wish causes a check anyway,
// so Confirm costs no request to the registry unless that check has failed.
func (k *Keeper) Confirm(ctx context.Context, from peer.ID, image string, version int64) error {
	if err := k.awaitWish(ctx, from, image, version); err != nil {
		return err
	}
	if err := k.awaitCheck(ctx, image, urgent); err != nil {
		return err
	}
	if err := k.checkStored(); err != nil {
		return err
	}
	if blobs := k.cachedBlobs(); len(blobs[image]) > 0 {
		return k.checkRoom(ctx, blobs)
	}
	return nil
}

// awaitWish gets the wishes of a peer, unless this node has that version of a wish already.
func (k *Keeper) awaitWish(ctx context.Context, from peer.ID, image string, version int64) error {
	isCurrent := func(w Wish) bool { return w.Image == image && w.Version >= version }
	for attempt := 1; from != k.cfg.Self.ID && !slices.ContainsFunc(k.Wishes(), isCurrent); attempt++ {
		bounded, cancel := context.WithTimeout(ctx, exchangeTimeout)
		err := k.exchange(bounded, from)
		cancel()
		if err == nil {
			break
		}
		if attempt == maxExchanges {
			return fmt.Errorf("get the list of kept images: %w", err)
		}
		sleep.For(ctx, time.Second)
	}
	return nil
}

// awaitCheck returns nil if the last check of an image has succeeded. Otherwise it asks for a new
// check, because the cause may be gone, and returns its error.
func (k *Keeper) awaitCheck(ctx context.Context, image string, p priority) error {
	since := time.Now()
	for {
		wait, err := k.requestCheck(image, since, p)
		if wait == nil {
			return err
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// requestCheck returns the result for awaitCheck, or a channel that says when to ask again.
func (k *Keeper) requestCheck(image string, since time.Time, p priority) (wait <-chan struct{}, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	t := k.tasks[image]
	switch {
	case t == nil:
		return nil, preheat.ErrNotInScope
	case t.last.succeeded(), !t.last.begun.Before(since):
		return nil, t.last.err
	case t.cancel == nil:
		t.due = time.Time{}
		t.priority = max(t.priority, p)
		signal(k.woken)
	}
	return k.progress, nil
}

// noteProgress wakes the callers of awaitCheck. mu is held.
func (k *Keeper) noteProgress() {
	close(k.progress)
	k.progress = make(chan struct{})
}

// checkStored returns an error if the file lacks some wishes, and still cannot be written.
func (k *Keeper) checkStored() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.unsaved {
		return nil
	}
	return k.save()
}

// cachedBlobs returns the blobs of each image that this node keeps in its cache.
func (k *Keeper) cachedBlobs() map[string][]preheat.Want {
	k.mu.Lock()
	defer k.mu.Unlock()
	blobs := make(map[string][]preheat.Want)
	for image, t := range k.tasks {
		if t.last.succeeded() && len(t.last.blobs) > 0 {
			blobs[image] = t.last.blobs
		}
	}
	return blobs
}

// checkRoom returns an error if the kept images evict each other. The check of a single image
// cannot show that.
func (k *Keeper) checkRoom(ctx context.Context, blobs map[string][]preheat.Want) error {
	var all []preheat.Want
	for _, b := range blobs {
		all = append(all, b...)
	}
	if err := k.images.Fits(ctx, all); err != nil {
		return fmt.Errorf("the cache cannot hold all kept images at once: %w", err)
	}
	return nil
}
