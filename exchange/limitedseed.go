package exchange

import (
	"context"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/sleep"
)

// A seed reads private blobs with its own account, so its rate limit need not apply to its hosts.
// The seed reports each such blob that is held up. A host then stops waiting for the seed, but only
// after the registry has sent it a byte. The seed itself does not give up, because hosts without
// egress or credentials have no other source.

const (
	// heldUpTime is how long a rate-limited seed may receive no byte of a blob before it reports
	// that. It reports sooner if its first read fails. The retry after a single refusal takes less
	// than this.
	heldUpTime = 500 * time.Millisecond
	// heldUpInterval is how often the seed checks. The pull may begin only after the request.
	heldUpInterval = 50 * time.Millisecond
	// maxWatchedAsks is how many requests of hosts a seed watches at a time.
	maxWatchedAsks = 1024
	// loginTestTimeout is how long a host waits for the byte that tests its own credentials.
	loginTestTimeout = 5 * time.Second
)

// awaitHeldUp reports whether a rate limit holds up the blob that a host has asked this seed for.
// It returns false when the pull ends, or after swarm.StallTime.
func (x *Exchange) awaitHeldUp(ctx context.Context, ask swarm.AskSeed) bool {
	ctx, cancel := context.WithTimeout(ctx, swarm.StallTime)
	defer cancel()
	var read int64
	readAt := time.Now()
	for sleep.For(ctx, heldUpInterval) {
		overdue := time.Since(readAt) >= heldUpTime
		switch p := x.pulls.get(ask.Digest); {
		case p == nil && overdue:
			return false
		case p == nil, p.originAsked.Load() == nil:
		case p.bytesIn.origin.Load() != read:
			read = p.bytesIn.origin.Load()
			readAt = time.Now()
		case !x.cfg.Throttled(ask.Origin.Registry):
		case overdue, read == 0 && p.origins.haveFailed():
			return true
		}
	}
	return false
}

// leaveLimitedSeed stops waiting for a rate-limited seed if this node can read the private blob
// itself. It does so by giving the core a refusal as if the seed had sent it. The seed still grants
// the leases, so the hosts read one copy between them.
func (x *Exchange) leaveLimitedSeed(ctx context.Context, seed peer.ID, p *pull) {
	ref := p.origins.responsible()
	if x.cfg.SeedLogins == nil || !x.cfg.SeedLogins.Has(seed, ref.Registry) {
		return
	}
	if !x.visibility.needsCredentials(blobAt{p.digest, ref}) || x.cfg.Throttled(ref.Registry) {
		return
	}
	_, tested := p.limitedSeeds.LoadOrStore(seed, true)
	if tested {
		return
	}
	x.workers.start(func() {
		if x.originReads.sendsToClient(ctx, p, ref) {
			refusal := swarm.Refuse{Digest: p.digest, Kind: swarm.OriginThrottled}
			x.post(pullEvent{swarm.Received{From: swarm.PeerID(seed), Msg: refusal}, p})
		}
	})
}

// sendsToClient reports whether the origin sends the first byte of the blob for a local client's
// credentials. A HEAD request would not show that: it is often neither rate limited nor redirected
// to the storage.
func (rs *originReads) sendsToClient(ctx context.Context, p *pull, ref swarm.OriginRef) bool {
	authorization, _ := p.origins.use(ref)
	content, err := contentAt(p.digest, ref)
	if err != nil || authorization == "" || rs.origin == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, loginTestTimeout)
	defer cancel()
	rs.requests.Add(1)
	body, err := rs.origin.Blob(ctx, OriginRequest{Ref: ref, Digest: content, Authorization: authorization, N: 1})
	if err != nil {
		return false
	}
	defer body.Close()
	_, err = io.CopyN(io.Discard, body, 1)
	return err == nil
}
