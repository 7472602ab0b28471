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
	state       accessState
	readers     []PeerID // that arbiters have named as holders of a lease, and that have not left
	readersLeft int      // holders of a lease that have left before any piece came
}

type accessState uint8

const (
	accessUnchecked accessState = iota
	accessChecking
	accessChecked
)

// readersBeforeProbe is how many readers have to give up before the other nodes probe the origin.
// If the origin refuses only one node, the next reader serves all, and the probes would be wasted.
const readersBeforeProbe = 2

// maxReaders bounds accessCheck.readers.
const maxReaders = 64

// noteReader is called when an arbiter names the peer that reads a stripe. That peer may leave while
// this node's next claim is under way, so the claims alone do not tell.
func (o *originReads) noteReader(id PeerID) {
	readers := o.access.readers
	if !o.b.pieceSeen && len(readers) < maxReaders && !slices.Contains(readers, id) {
		o.access.readers = append(readers, id)
	}
}

// handleReaderLeft is called when a peer has left the swarm. If it had a lease at the origin and
// nobody has a piece, the origin has probably refused it. After readersBeforeProbe such peers, this
// node probes the origin, once.
func (o *originReads) handleReaderLeft(id PeerID) {
	b := o.b
	if !b.state.incomplete() || b.pieceSeen || !slices.Contains(o.access.readers, id) {
		return
	}
	b.claims.retrySoon(id)
	o.access.readers = slices.DeleteFunc(o.access.readers, func(reader PeerID) bool { return reader == id })
	o.access.readersLeft++
	if o.access.readersLeft < readersBeforeProbe || o.access.state != accessUnchecked {
		return
	}
	if o.works() && len(o.fetches) == 0 && !b.isManifest() { // each GET of a manifest counts as a pull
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

// retrySoon lets this node claim the stripes of a holder that has left, as soon as the arbiters
// have got its release.
func (cs *claims) retrySoon(holder PeerID) {
	for u, cl := range cs.stripes {
		if cl.state == denied && cl.node == holder {
			cs.stripes[u].at = min(cl.at, cs.now.Add(handoverTime))
		}
	}
}
