package swarm

import (
	"slices"
	"time"
)

// Some origins do not tell a blob's size before its last byte. Then one node reads all of it
// before anybody gets a piece, however long the origin takes. Its lease on the first stripe,
// which it renews, covers the whole blob. The other nodes wait while an arbiter tells them that
// somebody holds that lease. The lease ends when its holder stops, dies or gives up; the next
// node to ask takes over.
//
// Pieces cannot be passed on earlier: the size of a blob decides how large they are (LayoutOf),
// and with that the messages about them, their signatures, and the room in the store. A layout
// that does not depend on the size would be a second layout for the same digest, unknown to peers
// that learn the size elsewhere.
//
// Nobody but the holder sees whether bytes arrive. So the others wait for Config.UnsizedPatience
// at most; after that they go to the origin as well, one by one in their rank.

// awaitedReader is the node that reads a blob of unknown size while this one waits.
type awaitedReader struct {
	reader PeerID
	count  int // nodes that this one has waited for so far
}

// maxAwaitedReaders is how many nodes we wait for, one after the other, while they read a blob of
// unknown size. If the origin has failed them all, it will fail this node too.
const maxAwaitedReaders = 4

// awaitReader is called when an arbiter answers that another node (by) is reading the blob from
// the origin. If the size of the blob is unknown, this node waits for that node and tells the
// driver so (Await). It stops waiting after too long, or after too many such nodes.
func (o *originReads) awaitReader(by PeerID) {
	b := o.b
	if b.state != sizing || !o.mayBeReading(by) {
		return
	}
	if o.awaited.reader != by {
		o.awaited = awaitedReader{reader: by, count: o.awaited.count + 1}
	}
	waited := o.now.Sub(b.wantedAt)
	patience := o.cfg.UnsizedPatience + time.Duration(b.rankedBefore())*o.cfg.UnsizedPatience/4
	if o.awaited.count > maxAwaitedReaders || waited > patience {
		return
	}
	b.progressed()
	o.emit(Await{Digest: b.digest, Reader: by})
}

// mayBeReading reports whether a node may be reading the blob. It returns false for a node that is
// unknown, rejected or ignored, or that has said that it does not want the blob.
func (o *originReads) mayBeReading(id PeerID) bool {
	m := o.member(id)
	if m == nil || m == o.me {
		return false
	}
	if o.b.trust.rejects(m) || slices.Contains(o.b.discovery.ignored, id) {
		return false
	}
	if n := m.in(o.b); n != nil {
		return n.wants()
	}
	return !slices.Contains(o.b.discovery.left, id)
}

// takesOver reports whether this node now asks for the lease itself, because the seeds that should
// read the blob have sent nothing for lastResort. The arbiter then decides who reads.
func (o *originReads) takesOver() bool {
	return o.b.size < 0 && o.now.Sub(o.b.progressAt) > lastResort
}

// awaitedByPeers reports whether neighbours wait for what this node reads of a blob of unknown
// size.
func (o *originReads) awaitedByPeers() bool {
	return o.b.size < 0 && len(o.fetches) > 0 && o.b.neighbours.anyWants()
}
