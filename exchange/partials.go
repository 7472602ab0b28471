package exchange

import (
	"context"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// Blobs that an earlier run or an abandoned pull left on disk in part, and that no client wants,
// are shared with peers. The pull of such a blob is open for peers alone. It ends after
// sharedFor, or when another blob that a client wants needs its room. If a client wants the shared
// blob itself, the pull becomes an ordinary one.

const (
	maxShared = 16 // partial blobs at a time; others stay on disk and wait for their turn
	sharedFor = time.Hour
)

// announcePartials shares the partial blobs on disk and announces them. It ends pulls that were
// shared for long enough, unless a peer still reads from them.
func (x *Exchange) announcePartials(ctx context.Context) {
	for _, p := range x.pulls.list() {
		if time.Since(p.started) > sharedFor {
			x.endSharing(p)
		}
	}
	blobs := slices.DeleteFunc(x.store.List(), func(b store.Info) bool { return b.Complete || b.Have == 0 })
	x.pulls.forgetShared(blobs)
	slices.SortFunc(blobs, func(a, b store.Info) int { return b.Used.Compare(a.Used) })
	for _, b := range blobs {
		if x.peers.Count() > 0 && x.sharePartial(ctx, b) != nil && x.providers != nil {
			x.providers.ProvidePart(b.Digest)
		}
	}
}

// sharePartial returns the shared pull of a partial blob, starting it if need be. It returns
// nil if a client wants the blob, if the blob has been shared for long enough, if too many other
// blobs are shared, or if the blob cannot be opened.
func (x *Exchange) sharePartial(ctx context.Context, b store.Info) *pull {
	p, started := x.pulls.share(b)
	if !started {
		return p
	}
	opened := make(chan error, 1)
	x.storeTask(p, func() {
		have, err := x.openPartial(p, b.Size)
		if err == nil {
			x.tellOpen(p, b.Size, swarm.Held{Digest: p.digest, Size: b.Size, Have: have})
		}
		opened <- err
	})
	var err error
	select {
	case err = <-opened:
	case <-ctx.Done():
		return nil // Run ends all pulls
	}
	if err != nil {
		log.Debugw("cannot share partial blob", "blob", b.Digest, "err", err)
		x.endSharing(p)
		return nil
	}
	return p
}

// share returns the shared pull of a digest, and whether it has just started. It returns nil if
// the blob is not to be shared: see sharePartial.
func (t *pulls) share(b store.Info) (p *pull, started bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.active[b.Digest]; p != nil {
		if shared, _ := p.users.sharing(); !shared {
			p = nil
		}
		return p, false
	}
	if t.stopped || t.shared[b.Digest] || b.PieceSize != swarm.LayoutOf(b.Size).PieceSize || t.countShared() >= maxShared {
		return nil, false
	}
	t.shared[b.Digest] = true
	p = newPull(b.Digest, t.closing[b.Digest])
	p.users.shared = true
	t.active[b.Digest] = p
	return p, true
}

// countShared returns how many pulls are open for peers alone. The caller holds t.mu.
func (t *pulls) countShared() (n int) {
	for _, p := range t.active {
		if shared, ended := p.users.sharing(); shared && !ended {
			n++
		}
	}
	return n
}

// forgetShared forgets that blobs were shared, except for the partial ones that are still on disk.
func (t *pulls) forgetShared(onDisk []store.Info) {
	t.mu.Lock()
	defer t.mu.Unlock()
	shared := make(map[digest.Digest]bool)
	for _, b := range onDisk {
		if t.shared[b.Digest] {
			shared[b.Digest] = true
		}
	}
	t.shared = shared
}

// endSharing ends a shared pull and reports whether it did. It returns false, and the pull
// goes on, if a client wants the blob or a peer reads from it.
func (x *Exchange) endSharing(p *pull) bool {
	if !p.users.closeShared() {
		return false
	}
	// The core has to forget the blob before a client can start the next pull. Then it asks for the
	// blob to be opened.
	x.post(swarm.Dropped{Digest: p.digest})
	x.endPull(p, ErrAbandoned)
	return true
}

// allowSharing lets a blob be shared again later, because a client wants it now.
func (t *pulls) allowSharing(d digest.Digest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.shared, d)
}

// closeShared ends all shared pulls from which no peer reads, to make room on disk.
func (x *Exchange) closeShared() {
	for _, p := range x.pulls.list() {
		if x.endSharing(p) {
			<-p.finished
		}
	}
}

// introducePartial tells the core again which pieces of a shared partial blob are here, since the
// core may have forgotten the blob.
func (x *Exchange) introducePartial(p *pull) {
	shared, ended := p.users.sharing()
	p.mu.Lock()
	tell := shared && !ended && p.disk.partial != nil
	ev := swarm.Held{Digest: p.digest, Size: p.pieces.size, Have: p.pieces.have.Clone()}
	p.mu.Unlock()
	if tell {
		x.post(pullEvent{ev, p})
	}
}
