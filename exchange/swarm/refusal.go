package swarm

import "slices"

// A node leaves the origin to a seed, or to the holder of a lease. If the origin lacks the blob or
// refuses it, that reader gives up, and the nodes that wait for it have to find out soon:
//
//   - A seed tells only its neighbours that it has given up. Other nodes ask the seed again.
//   - The origin may have refused only that reader, so each node needs a refusal of its own. If
//     all waited for the lease to get one, the last of many would wait for minutes. So they ask the
//     origin for the first byte, which costs no copy and needs no lease.

// askUnheardSeeds asks the willing seeds again that are not our neighbours, while nothing comes.
// A seed of another zone takes only a few hosts as neighbours. It remembers a failure for
// refusalMemory, which is longer than the time between two such requests.
func (ds *discovery) askUnheardSeeds() {
	b := ds.b
	if b.stillFor() < claimRetry || ds.now.Sub(ds.seedAskedAt) < claimRetry {
		return
	}
	if len(b.requests.all) > 0 || len(b.origin.fetches) > 0 || b.offered() {
		return
	}
	for _, m := range ds.willingSeeds() {
		if m.in(b) == nil && !b.fullPeers.has(m.ID) {
			ds.askSeed(m)
		}
	}
}

// accessCheck is a session's question whether the origin would give it the blob.
type accessCheck struct {
	state     accessState
	firstLeft PeerID // the first peer that has left before any piece came
}

type accessState uint8

const (
	accessUnchecked accessState = iota
	accessChecking
	accessChecked
)

// handleReaderLeft is called when a peer has left the swarm. If nobody has a piece and this node
// waits for a lease, the origin has probably refused that peer. After the second such peer, this
// node probes the origin, once. One is not enough: if the origin refuses only that peer, the next
// reader serves all, and the probes would be wasted.
func (o *originReads) handleReaderLeft(id PeerID) {
	b := o.b
	if !b.state.incomplete() || b.pieceSeen || !b.claims.awaitsStripe() {
		return
	}
	b.claims.retrySoon(id)
	if o.access.firstLeft == "" {
		o.access.firstLeft = id
	}
	if o.access.firstLeft == id || o.access.state != accessUnchecked {
		return
	}
	if o.works() && len(o.fetches) == 0 {
		o.access.state = accessChecking
		o.emit(ProbeOrigin{Digest: b.digest, Origin: o.ref, Access: true})
	}
}

// handleAccess handles the outcome of a probe. A refused probe counts as a refused read. After any
// other outcome this node waits for a lease again.
func (o *originReads) handleAccess(failure OriginErrorKind) {
	if o.access.state != accessChecking || !o.b.state.incomplete() {
		return
	}
	o.access.state = accessChecked
	if failure != OriginNotFound && failure != OriginUnauthorized {
		o.b.work()
		return
	}
	o.becomeRefused(failure)
	o.goOnAfterFailure(true)
}

// awaitsStripe reports whether this node has claimed a stripe, and has not got the lease.
func (cs *claims) awaitsStripe() bool {
	return slices.ContainsFunc(cs.stripes, func(cl claim) bool { return cl.state == pending || cl.state == denied })
}

// retrySoon lets this node claim the stripes of a holder that has left, as soon as the arbiters
// have got its release.
func (cs *claims) retrySoon(holder PeerID) {
	for u, cl := range cs.stripes {
		if cl.state == denied && cl.node == holder {
			cs.stripes[u].at = min(cl.at, cs.now.Add(handover))
		}
	}
}
