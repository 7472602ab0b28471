package keep

import (
	"context"
	"errors"
	"sync"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/preheat"
)

// Problem is a reason why this node does not keep images as wished.
type Problem struct {
	Image  string // "" if it concerns all kept images
	Reason string // may name the image
	Cause  string // a short form of Reason that does not
	Do     string
	// Warning means that the node may well have the image.
	Warning bool
}

// Retry checks again the images whose last check has not succeeded, until ctx ends. Checks that
// take longer go on.
func (k *Keeper) Retry(ctx context.Context) {
	var checks sync.WaitGroup
	for _, w := range k.Wishes() {
		checks.Go(func() { _ = k.awaitCheck(ctx, w.Image, inOrder) }) // Problems has the errors
	}
	checks.Wait()
}

// Problems returns what is wrong with the kept images of this node. It asks no registry.
func (k *Keeper) Problems(ctx context.Context) (out []Problem) {
	for _, err := range []error{k.checkStored(), k.checkRoom(ctx, k.cachedBlobs())} {
		if err != nil {
			out = append(out, problemOf("", result{err: err, missing: true}))
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, t := range k.inOrder() {
		switch {
		case t.last.err != nil:
			out = append(out, problemOf(t.wish.Image, t.last))
		case t.report.State == Fetched && !k.cfg.Self.Seed:
			p := problemOf(t.wish.Image, result{err: errors.New(t.report.Reason)})
			p.Warning = true
			out = append(out, p)
		}
	}
	return out
}

// problemOf describes a check that has failed.
func problemOf(image string, r result) Problem {
	reason := r.err.Error()
	do, cause := preheat.Remedy(reason)
	p := Problem{Image: image, Reason: preheat.Shorten(reason, maxReason), Cause: "not fetched", Do: do}
	switch {
	case cause != nil:
		p.Cause = cause.Error()
	case errors.Is(r.err, preheat.ErrInvalid), oci.IsRefusal(r.err):
		p.Do = "repair or unblock the image at the registry, or stop keeping it"
	case !r.missing && oci.IsOutage(r.err):
		p.Cause = "cannot be checked while the registry is unavailable"
		p.Reason = p.Cause + ": " + p.Reason
		p.Do = "if the registry is up, check its URL, CA and proxy in the node's --registry; `meshd doctor --outage IMAGE` says whether pulls work"
		p.Warning = true
	}
	return p
}
