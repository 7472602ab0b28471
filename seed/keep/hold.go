package keep

import (
	"context"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/seed/preheat"
)

const (
	holdInterval = 30 * time.Second // between two questions to the runtime
	releaseTime  = 2 * time.Second  // for the runtime, when the node stops
)

// hold tells the runtime which images are kept, whenever that changes and every holdInterval. An
// image that the runtime has lost is fetched again at once. When ctx ends, hold lets go of all, so
// that no pins stay on a host from which meshd is removed.
func (k *Keeper) hold(ctx context.Context) {
	holding := k.cfg.Unpack // at first, the pins of a run that has crashed
	for {
		if images := k.unpacked(); holding || len(images) > 0 {
			gone, err := k.images.Hold(ctx, images)
			holding = len(images) > 0 || err != nil
			if ctx.Err() == nil {
				k.recheck(images, gone, err)
			}
		}
		select {
		case <-k.held:
		case <-time.After(holdInterval):
		case <-ctx.Done():
			if holding {
				release, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
				defer cancel()
				_, _ = k.images.Hold(release, nil)
			}
			return
		}
	}
}

// unpacked returns the images that the runtime should have, each with the digest that was last
// ready.
func (k *Keeper) unpacked() map[preheat.Image]digest.Digest {
	k.mu.Lock()
	defer k.mu.Unlock()
	images := make(map[preheat.Image]digest.Digest)
	for _, t := range k.tasks {
		if t.request.Unpack {
			images[t.request.Image] = t.report.Digest
		}
	}
	return images
}

// recheck handles the runtime's answer about images. The images that are gone, or all images if
// err is not nil, do not count as ready until they have been checked again.
func (k *Keeper) recheck(images map[preheat.Image]digest.Digest, gone []preheat.Image, err error) {
	if err != nil {
		for i := range images {
			gone = append(gone, i)
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, i := range gone {
		if t := k.tasks[i.String()]; t != nil && t.report.State == Ready && t.report.Digest == images[i] {
			t.report.State, t.report.Reason, t.due = Waiting, "", time.Time{}
			if err != nil { // wait, or a check that succeeds while Hold fails would loop
				t.due = time.Now().Add(firstRetry)
			}
			signal(k.woken)
		}
	}
}
