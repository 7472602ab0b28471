package swarmtest

import (
	"cmp"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// act carries out an action of the core.
func (nd *Node) act(a swarm.Action) {
	n := nd.net
	d := n.Digest
	switch a := a.(type) {
	case swarm.Send:
		if hello, ok := a.Msg.(swarm.Hello); ok && nd.ClaimsAll && hello.Size >= 0 {
			hello.Have = swarm.FullBitmap(swarm.LayoutOf(hello.Size).Pieces())
			a.Msg = hello
		}
		if to := n.node(a.To); to != nil {
			n.after(n.latency(nd, to), func() {
				switch {
				case nd.Dead || nd.cutOff[to.ID]:
				case to.TurnsAway[nd.ID]:
					n.after(n.latency(nd, to), func() { nd.Step(swarm.TurnedAway{ID: to.ID}) })
				case to.BlocksAll || to.TrickleRate > 0:
					to.blockAll(nd, a.Msg)
				default:
					to.Step(swarm.Received{From: nd.ID, Msg: a.Msg})
				}
			})
		}
	case swarm.FindProviders:
		n.after(5*time.Millisecond, func() { nd.Step(swarm.ProvidersFound{Digest: d, Peers: n.holders(), Done: true}) })
	case swarm.OpenBlob:
		n.after(0, func() { nd.Step(swarm.Held{Digest: d, Size: a.Size, Have: nd.have.Clone()}) })
	case swarm.RequestPiece:
		nd.requestPiece(a)
	case swarm.CancelPiece:
		nd.cancelled[key(a.To, a.Piece)] = true
	case swarm.ServePiece:
		nd.uploads[a.Xfer](true, swarm.RefusePiece{})
	case swarm.RefusePiece:
		nd.uploads[a.Xfer](false, a)
	case swarm.FetchOrigin:
		nd.fetchOrigin(a)
	case swarm.ProbeOrigin:
		nd.probeOrigin(a)
	case swarm.StopOrigin:
		nd.stoppedFetches[a.Fetch] = true
	case swarm.Verify:
		n.after(time.Millisecond, nd.verify)
	case swarm.Discard:
		nd.reset()
	case swarm.Distrust:
		nd.distrust[a.Attester] = !a.Ends // all attesters are members here
	case swarm.GiveUp:
		nd.GaveUp = a.Reason
		nd.GaveUpAt = nd.net.now
	case swarm.Quarantine:
		nd.Quarantined = append(nd.Quarantined, a.Peer)
	}
}

// holders returns the nodes that have the blob.
func (n *Net) holders() (refs []swarm.MemberRef) {
	for _, nd := range n.nodes {
		if !nd.Dead && nd.DoneAt > 0 {
			refs = append(refs, swarm.MemberRef{ID: nd.ID, Zone: nd.Zone})
		}
	}
	return refs
}

func key(to swarm.PeerID, p swarm.PieceIndex) string { return fmt.Sprint(to, "/", p) }

// requestPiece simulates a piece request: its latency, the provider's decision, and the
// transfer.
func (nd *Node) requestPiece(a swarm.RequestPiece) {
	n := nd.net
	from := nd.net.node(a.To)
	start := nd.net.now
	delete(nd.cancelled, key(a.To, a.Piece))
	ended := false
	end := func(ev swarm.Event) {
		if !ended {
			ended = true
			nd.Step(ev)
		}
	}
	fail := func(why swarm.Failure, wait time.Duration, load uint8) {
		end(swarm.PieceFailed{Digest: a.Digest, Piece: a.Piece, From: a.To, Why: why, Wait: wait, Load: load})
	}
	started := false
	n.after(a.Timeout, func() {
		if !started { // the timeout is for the start of the transfer, as in the driver
			fail(swarm.FailedTimeout, 0, 0)
		}
	})
	lat := n.latency(nd, from)
	n.transfers++
	xfer := n.transfers
	from.uploads[xfer] = func(ok bool, busy swarm.RefusePiece) {
		if !ok {
			why := swarm.FailedBusy
			if busy.Wait == 0 {
				why = swarm.FailedNotFound
			}
			n.after(lat, func() { fail(why, busy.Wait, busy.Load) })
			return
		}
		_, size := swarm.LayoutOf(n.Size).Span(a.Piece)
		piece := sentPiece{size, from.attester[a.Piece], from.corrupt[a.Piece]}
		rate := n.Rate / from.SlowFactor
		if from.TrickleRate > 0 {
			rate = from.TrickleRate
		}
		took := time.Duration(float64(size) / rate * float64(time.Second))
		n.after(lat, func() {
			started = true
			if !ended {
				nd.Step(swarm.PieceStarted{Digest: a.Digest, Piece: a.Piece, From: a.To})
			}
		})
		n.progress(lat, size, rate, func(got int64) bool {
			senderGone := from.Dead || from.Stopped || nd.cutOff[from.ID]
			if ended || senderGone || nd.cancelled[key(a.To, a.Piece)] {
				return false
			}
			nd.Step(swarm.PieceProgressed{Digest: a.Digest, Piece: a.Piece, From: a.To, Bytes: got})
			return true
		})
		n.after(took, func() { from.Step(swarm.PieceServed{Xfer: xfer, OK: true}) })
		n.after(took+lat, func() {
			if from.Dead || nd.cutOff[from.ID] {
				fail(swarm.FailedReset, 0, 0)
			} else if !from.Stopped && !nd.cancelled[key(a.To, a.Piece)] {
				nd.receive(a, from, piece, n.now.Sub(start), end)
			}
		})
	}
	n.after(lat, func() {
		if from.BlocksAll {
			n.after(lat, func() { fail(from.refuseAll(n)) })
			return
		}
		if from.Dead || nd.cutOff[from.ID] {
			n.after(lat, func() { fail(swarm.FailedReset, 0, 0) })
			return
		}
		if from.Silent {
			return
		}
		if from.TrickleRate > 0 {
			from.uploads[xfer](true, swarm.RefusePiece{})
			return
		}
		from.Step(swarm.PieceRequested{From: nd.ID, Digest: a.Digest, Piece: a.Piece, Xfer: xfer})
	})
}

// progress calls report every swarm.ProgressInterval with the bytes that have come of a piece, until
// it is complete or report returns false. Its first byte comes after wait.
func (n *Net) progress(wait time.Duration, size int64, rate float64, report func(got int64) bool) {
	begun := n.now.Add(wait)
	var next func(time.Duration)
	next = func(d time.Duration) {
		got := int64(rate * n.now.Add(d).Sub(begun).Seconds())
		if got < size {
			n.after(d, func() {
				if report(got) {
					next(swarm.ProgressInterval)
				}
			})
		}
	}
	next(wait + swarm.ProgressInterval)
}

// sentPiece is a piece as it was when its upload began. The sender may drop it meanwhile.
type sentPiece struct {
	size           int64
	attester, liar swarm.PeerID // as in storePiece
}

// receive checks and stores a piece that came from another node, as the real driver does.
func (nd *Node) receive(a swarm.RequestPiece, from *Node, piece sentPiece, took time.Duration, end func(swarm.Event)) {
	failed := swarm.PieceFailed{Digest: a.Digest, Piece: a.Piece, From: a.To}
	by := piece.attester
	size := piece.size
	switch {
	case from.SendsCorrupt:
		failed.Why = swarm.FailedHash
		end(failed)
		return
	case nd.distrust[by]:
		failed.Why = swarm.FailedDistrusted
		end(failed)
		return
	}
	if nd.have.Has(a.Piece) {
		nd.Duplicate += size
	}
	if from.Zone == nd.Zone {
		nd.FromZone += size
	} else {
		nd.FromOtherZones += size
	}
	nd.storePiece(a.Piece, by, piece.liar)
	end(swarm.PieceArrived{Digest: a.Digest, Piece: a.Piece, From: a.To, Hash: nd.net.signedHash(piece.liar), Attester: by, Took: took})
}

// signedHash returns the hash that is signed for a piece: the right one if liar is empty, else
// that of the liar's wrong bytes.
func (n *Net) signedHash(liar swarm.PeerID) swarm.Hash {
	if liar == "" {
		return swarm.Hash{}
	}
	return swarm.Hash{1, n.node(liar).FalseBytes}
}

// storePiece stores a piece; by is the node that signed its hash. If the bytes are wrong, liar is
// the node that they come from, else it is empty.
func (nd *Node) storePiece(p swarm.PieceIndex, by, liar swarm.PeerID) {
	nd.have.Set(p)
	nd.attester[p] = by
	if liar != "" {
		nd.corrupt[p] = liar
	}
}

// fetchOrigin simulates a request to the origin, piece by piece.
func (nd *Node) fetchOrigin(a swarm.FetchOrigin) {
	n := nd.net
	o := &nd.net.Origin
	l := swarm.LayoutOf(nd.net.Size)
	if o.Fail != 0 && (o.FailFor == nil || o.FailFor(nd.ID)) {
		n.after(n.LatencyBetweenZones, func() { nd.Step(swarm.OriginFailed{Digest: a.Digest, Fetch: a.Fetch, Kind: o.Fail}) })
		return
	}
	noRange := o.NoRange || o.NoSize
	if noRange && a.First > 0 {
		n.after(n.LatencyBetweenZones, func() {
			nd.Step(swarm.OriginFailed{Digest: a.Digest, Fetch: a.Fetch, Kind: swarm.OriginNoRange})
		})
		return
	}
	last := min(int(a.First)+int(a.Count), l.Pieces())
	if a.Count == 0 || noRange {
		last = l.Pieces()
	}
	if a.Bytes > 0 && !noRange {
		last = min(last, int(a.Bytes/l.PieceSize))
	}
	if o.NoSize {
		n.after(n.LatencyBetweenZones, func() { nd.readUnsized(a, n.Size) })
		return
	}
	n.after(max(n.LatencyBetweenZones+o.Wait, o.Resumes-n.Now()), func() {
		if nd.stoppedFetches[a.Fetch] {
			return
		}
		nd.Step(swarm.OriginSized{Digest: a.Digest, Fetch: a.Fetch, Size: n.Size, Ranges: !noRange})
		n.after(0, func() { nd.readPieces(a, int(a.First), last) })
	})
}

// probeOrigin simulates a measurement of the origin.
func (nd *Node) probeOrigin(a swarm.ProbeOrigin) {
	n := nd.net
	o := &nd.net.Origin
	result := swarm.OriginProbed{Digest: a.Digest, Origin: a.Origin, Access: a.Access}
	if o.Fail == 0 || o.FailFor != nil && !o.FailFor(nd.ID) {
		result.RTT = cmp.Or(nd.OriginRTT, n.LatencyBetweenZones)
	} else {
		result.Failure = o.Fail
	}
	n.after(max(2*nd.OriginRTT, n.LatencyBetweenZones), func() { nd.Step(result) })
}

// readUnsized reads a blob of unknown size to its end before it reports anything. left is the
// number of bytes still to come.
func (nd *Node) readUnsized(a swarm.FetchOrigin, left int64) {
	n := nd.net
	halted := nd.Dead || nd.Stopped
	if nd.NeverFinishes || halted || nd.stoppedFetches[a.Fetch] {
		return
	}
	if n.Origin.Silent {
		n.after(30*time.Second, func() {
			if !nd.stoppedFetches[a.Fetch] {
				nd.Step(swarm.OriginFailed{Digest: a.Digest, Fetch: a.Fetch, Kind: swarm.OriginUnreachable})
			}
		})
		return
	}
	if left == 0 {
		nd.Step(swarm.OriginSized{Digest: a.Digest, Fetch: a.Fetch, Size: n.Size})
		n.after(0, func() { nd.readPieces(a, 0, swarm.LayoutOf(n.Size).Pieces()) })
		return
	}
	size := min(left, 1<<20)
	n.after(time.Duration(float64(size)/n.Origin.Rate*float64(time.Second)), func() {
		n.Origin.Sent += size
		nd.FromOrigin += size
		nd.readUnsized(a, left-size)
	})
}

// readPieces reads the pieces from i to last-1 from the origin.
func (nd *Node) readPieces(a swarm.FetchOrigin, i, last int) {
	n := nd.net
	if i >= last {
		nd.Step(swarm.OriginDone{Digest: a.Digest, Fetch: a.Fetch})
		return
	}
	if n.Now() < n.Origin.Resumes {
		n.At(n.Origin.Resumes, func() { nd.readPieces(a, i, last) })
		return
	}
	if n.Origin.Stops > 0 && i-int(a.First) >= n.Origin.Stops {
		return
	}
	_, size := swarm.LayoutOf(n.Size).Span(swarm.PieceIndex(i))
	rate := n.Origin.Rate
	if nd.OriginRate > 0 {
		rate = nd.OriginRate
	}
	took := time.Duration(float64(size) / rate * float64(time.Second))
	sent := size
	if n.Origin.NoSize { // readUnsized has read it
		took, sent = 0, 0
	}
	n.progress(0, sent, rate, func(got int64) bool {
		nd.Step(swarm.OriginProgressed{Digest: a.Digest, Fetch: a.Fetch, Bytes: got})
		return !nd.stoppedFetches[a.Fetch]
	})
	n.after(took, func() {
		if nd.Dead || nd.stoppedFetches[a.Fetch] {
			return
		}
		n.Origin.Sent += sent
		nd.FromOrigin += sent
		liar := swarm.PeerID("")
		if n.Origin.Corrupt || nd.FalseAttester {
			liar = nd.ID
		}
		nd.storePiece(swarm.PieceIndex(i), nd.ID, liar)
		nd.Step(swarm.OriginPiece{Digest: a.Digest, Fetch: a.Fetch, Piece: swarm.PieceIndex(i), Hash: n.signedHash(liar)})
		if stall := n.Origin.Stall; stall != nil && i+1 < last {
			n.after(stall(nd.ID, i+1), func() { nd.readPieces(a, i+1, last) })
			return
		}
		nd.readPieces(a, i+1, last)
	})
}

// verify checks the whole blob. A FalseAttester accepts its own wrong bytes.
func (nd *Node) verify() {
	d := nd.net.Digest
	if len(nd.corrupt) > 0 && !nd.FalseAttester {
		nd.Step(swarm.VerifyFailed{Digest: d})
		return
	}
	nd.DoneAt = nd.net.now
	for p := range nd.attester {
		if !nd.FalseAttester {
			nd.attester[p] = nd.ID // like the driver: the node vouches for a blob that it has verified
		}
	}
	nd.Step(swarm.Verified{Digest: d})
}
