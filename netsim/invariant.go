package netsim

import (
	"fmt"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// InvariantError says that a core or its driver broke a rule that must hold at every step of every
// node. It ends the run.
type InvariantError struct {
	Host string
	At   time.Duration // virtual time
	What string
}

func (e *InvariantError) Error() string {
	return fmt.Sprintf("%s broke a rule at %v: %s", e.Host, e.At, e.What)
}

// checker checks the events and actions of one host's core. It keeps its own state. From the
// core's driver (type host) it reads only which peers are known, which pieces are stored, and
// which requests are under way. The rules are:
//
//   - The local reader only gets stored pieces, and the last one only after the whole blob is
//     verified. A piece is reported to the core only if it is stored, and served only if it is
//     stored or its first block has arrived.
//   - At most two requests for a piece are under way at a time, to different peers. The second is
//     at least swarm.Config.HedgeFloor later than the first. A stored piece is not requested.
//   - At most maxRequests pieces of a blob are requested at a time, and no more from one peer than
//     it has places or room on its lines.
//   - Requests of a host to the registry for the same blob do not overlap, unless one has been
//     under way for swarm.CrawlTime: a new connection may replace one that crawls.
//   - A host begins no race against the registry after lost ones have used up the budget of its
//     zone: see world.checkBudget.
//   - Actions only name peers that the driver or a message has named, and blobs that exist.
//   - A pull succeeds, unless no source was reachable. All pieces are then stored and none is
//     wrong: see world.checkPullEnd.
type checker struct {
	named     map[int32]bool // peers that messages or discovery named and the driver does not know
	fetches   []originFetch
	races     raceLog
	delivered []int // by blob: number of pieces that the local client has read
	violation *InvariantError
}

// originFetch is a running request to the registry. Its pieces from first to end-1 have not
// arrived yet.
type originFetch struct {
	id         uint64
	blob       int32
	first, end int64
	at         swarm.Time // when it began
}

// maxRequests returns how many requests for pieces of one blob may be under way at a time.
// Config.Outstanding (at least two) and swarm.MaxImports together limit the number of pieces. Each
// of these pieces may be requested a second time, from another peer, in case the first peer is
// slow.
func maxRequests(cfg *swarm.Config) int { return 2 * (max(cfg.Outstanding, 2) + swarm.MaxImports) }

// violate records that a host broke a rule, unless it has broken one before. The run ends after
// the current window.
func (h *host) violate(format string, args ...any) {
	if h.checker.violation == nil {
		h.checker.violation = &InvariantError{Host: h.w.Topo.Nodes[h.id].Name, At: time.Duration(h.now), What: fmt.Sprintf(format, args...)}
		h.w.violated.Store(true)
	}
}

// firstViolation returns the earliest violation of the run so far, or nil if there is none. If
// several hosts broke a rule at the same time, the lowest index decides.
func (w *world) firstViolation() error {
	if !w.violated.Load() {
		return nil
	}
	var first *InvariantError
	for _, h := range w.hosts {
		if e := h.checker.violation; e != nil && (first == nil || e.At < first.At) {
			first = e
		}
	}
	return first
}

// checkEvent checks an event before the core gets it. It also notes what later checks need: which
// peers the event names, and how far the requests to the registry are.
func (h *host) checkEvent(ev swarm.Event) {
	if h.journal != nil {
		h.recordEvent(ev)
	}
	switch e := ev.(type) {
	case swarm.Received:
		h.noteMessage(e.Msg)
	case swarm.ProvidersFound:
		h.noteRefs(e.Peers)
	case swarm.MemberLost:
		delete(h.checker.named, h.w.Topo.IndexOf(e.ID))
	case swarm.Reading:
		h.checkReading(e)
	case swarm.PieceArrived:
		h.checkStored(e.Digest, e.Piece)
	case swarm.OriginPiece:
		h.checkStored(e.Digest, e.Piece)
		h.advanceFetch(e.Fetch, int64(e.Piece)+1)
		h.checker.races.notePiece(h.now, e.Fetch, h.pieceSize(h.blobIndex(e.Digest), uint32(e.Piece)))
	case swarm.OriginSized:
		h.setFetchSize(e)
	case swarm.OriginDone:
		h.endFetch(e.Fetch)
	case swarm.OriginFailed:
		h.endFetch(e.Fetch)
	case swarm.Verified:
		if p := &h.pulls[h.blobIndex(e.Digest)]; !p.complete() {
			h.violate("%s counts as verified with %d of %d pieces", short(e.Digest), p.count, p.have.Len())
		}
	}
}

// noteMessage records the peers that a message names, because the core's actions may name them
// from now on.
func (h *host) noteMessage(m swarm.Message) {
	switch m := m.(type) {
	case swarm.Members:
		h.noteRefs(m.Peers)
	case swarm.Verdict:
		for _, d := range m.Denied {
			h.notePeer(d.Holder)
		}
	}
}

func (h *host) noteRefs(peers []swarm.MemberRef) {
	for i := range peers {
		h.notePeer(peers[i].ID)
	}
}

func (h *host) notePeer(id swarm.PeerID) {
	i := h.w.Topo.IndexOf(id)
	if i < 0 || h.knows(i) {
		return
	}
	if h.checker.named == nil {
		h.checker.named = map[int32]bool{}
	}
	h.checker.named[i] = true
}

// checkReading checks that the local reader got only stored pieces, and the last one only after
// the whole blob was verified.
func (h *host) checkReading(e swarm.Reading) {
	b := h.blobIndex(e.Digest)
	if h.checker.delivered == nil {
		h.checker.delivered = make([]int, len(h.pulls))
	}
	p, l, n := &h.pulls[b], &h.w.layers.list[b].layout, &h.checker.delivered[b]
	for ; int64(*n)*l.PieceSize < e.Off; *n++ {
		switch {
		case !p.have.Has(swarm.PieceIndex(*n)):
			h.violate("the reader of %s got past piece %d, which is not stored", short(e.Digest), *n)
			return
		case *n == p.have.Len()-1 && p.verifiedAt == vnet.Never:
			h.violate("the reader of %s got the last piece before the whole was verified", short(e.Digest))
			return
		}
	}
}

func (h *host) checkStored(d digest.Digest, i swarm.PieceIndex) {
	if !h.pulls[h.blobIndex(d)].have.Has(i) {
		h.violate("piece %d of %s is reported but not stored", i, short(d))
	}
}

// checkAction checks an action of the core. It returns false if the host has broken a rule, now or
// before; the action is then not carried out.
func (h *host) checkAction(a swarm.Action) bool {
	if h.journal != nil {
		h.recordAction(a)
	}
	switch a := a.(type) {
	case swarm.Send:
		h.checkPeer(a.To)
		h.checker.races.noteMessage(h.now, a.Msg)
	case swarm.RequestPiece:
		if h.checkPeer(a.To) && h.checkBlob(a.Digest) {
			h.checkRequest(a)
		}
	case swarm.CancelPiece:
		h.checkBlob(a.Digest)
	case swarm.ServePiece:
		h.checkServe(a.Xfer)
	case swarm.RefusePiece:
		if h.findUpload(a.Xfer) < 0 {
			h.violate("refuses upload %x, which nobody requested", a.Xfer)
		}
	case swarm.FetchOrigin:
		if h.checkBlob(a.Digest) {
			h.checkFetch(a)
			h.checker.races.noteFetch(h.now, a)
		}
	case swarm.ProbeOrigin:
		h.checkBlob(a.Digest)
	case swarm.StopOrigin:
		h.endFetch(a.Fetch)
	case swarm.FindProviders:
		h.checkBlob(a.Digest)
	case swarm.Announce:
		h.checkBlob(a.Digest)
	case swarm.OpenBlob:
		h.checkBlob(a.Digest)
	case swarm.Verify:
		if h.checkBlob(a.Digest) && !h.pulls[h.blobIndex(a.Digest)].complete() {
			h.violate("verifies %s, which is not complete", short(a.Digest))
		}
	case swarm.Discard:
		if h.checkBlob(a.Digest) && h.checker.delivered != nil {
			h.checker.delivered[h.blobIndex(a.Digest)] = 0
		}
	case swarm.Distrust:
		h.checkBlob(a.Digest)
	case swarm.GiveUp:
		h.checkBlob(a.Digest)
	}
	return h.checker.violation == nil
}

// checkPeer returns true if the core was told about the peer that an action names. Otherwise it
// records a violation.
func (h *host) checkPeer(id swarm.PeerID) bool {
	i := h.w.Topo.IndexOf(id)
	switch {
	case i < 0:
		h.violate("names a peer that does not exist: %x", id)
	case i == h.id:
		h.violate("names itself as a peer")
	case !h.knows(i) && !h.checker.named[i]:
		h.violate("names %s, which it was not told about", h.w.Topo.Nodes[i].Name)
	default:
		return true
	}
	return false
}

func (h *host) checkBlob(d digest.Digest) bool {
	if h.blobIndex(d) < 0 {
		h.violate("names a blob that does not exist: %s", d)
		return false
	}
	return true
}

func (h *host) checkRequest(a swarm.RequestPiece) {
	b, to := h.blobIndex(a.Digest), h.w.Topo.IndexOf(a.To)
	p := &h.pulls[b]
	if int(a.Piece) >= p.have.Len() || p.have.Has(a.Piece) {
		h.violate("requests piece %d of %s, which is stored or beyond the end", a.Piece, short(a.Digest))
		return
	}
	same, ofBlob, ofPeer := 0, 0, 0
	for i := range h.requests {
		r := &h.requests[i]
		if r.to == to {
			ofPeer++
		}
		if r.blob != b {
			continue
		}
		ofBlob++
		if r.piece != a.Piece {
			continue
		}
		same++
		switch age := h.now.Sub(r.sentAt); {
		case r.to == to:
			h.violate("requests piece %d of %s twice from %s", a.Piece, short(a.Digest), h.w.Topo.Nodes[to].Name)
		case age < h.w.cfg.HedgeFloor:
			h.violate("requests piece %d of %s a second time after %v", a.Piece, short(a.Digest), age)
		}
	}
	switch {
	case same >= 2:
		h.violate("requests piece %d of %s a third time", a.Piece, short(a.Digest))
	case ofBlob >= maxRequests(&h.w.cfg):
		h.violate("has %d requests for %s under way and makes another", ofBlob, short(a.Digest))
	case a.Line == 0 && ofPeer >= h.w.cfg.PlacesPerPeer(1), ofPeer >= swarm.MaxLines*swarm.MaxQueued:
		h.violate("has %d requests at %s under way and makes another", ofPeer, h.w.Topo.Nodes[to].Name)
	}
}

func (h *host) checkServe(xfer uint64) {
	i := h.findUpload(xfer)
	if i < 0 {
		h.violate("serves upload %x, which nobody requested", xfer)
		return
	}
	u := &h.uploads[i]
	if !h.pulls[u.blob].have.Has(u.piece) && h.arriving(u.blob, u.piece) == nil {
		h.violate("serves piece %d of %s, which is neither stored nor arriving", u.piece, short(h.w.layers.list[u.blob].digest))
	}
	if u.active {
		h.violate("serves upload %x twice", xfer)
	}
}

func (h *host) checkFetch(a swarm.FetchOrigin) {
	f := originFetch{id: a.Fetch, blob: h.blobIndex(a.Digest), at: h.now}
	l := h.w.layers.list[f.blob].layout
	_, size := h.fetchSpan(l, a, false)
	f.first = int64(a.First)
	f.end = f.first + (size+l.PieceSize-1)/l.PieceSize
	if n := l.Pieces(); n > 0 && int(a.First) >= n {
		h.violate("fetches from piece %d of %s on, which is beyond the end", a.First, short(a.Digest))
		return
	}
	for _, o := range h.checker.fetches {
		if o.blob == f.blob && o.first < f.end && f.first < o.end && h.now.Sub(o.at) < swarm.CrawlTime {
			h.violate("fetches pieces %d to %d of %s from the origin while %d to %d are on their way", f.first, f.end-1, short(a.Digest), o.first, o.end-1)
			return
		}
	}
	h.checker.fetches = append(h.checker.fetches, f)
}

// advanceFetch records that a fetch has brought all its pieces before the piece first, which comes
// next.
func (h *host) advanceFetch(id uint64, first int64) {
	if f := h.findFetch(id); f != nil {
		f.first = first
	}
}

// setFetchSize is called when the response to a fetch begins. If the registry ignores ranges, it
// records that the fetch brings the whole blob.
func (h *host) setFetchSize(e swarm.OriginSized) {
	if f := h.findFetch(e.Fetch); f != nil && !e.Ranges {
		f.first, f.end = 0, int64(h.pulls[f.blob].have.Len())
	}
}

func (h *host) findFetch(id uint64) *originFetch {
	i := slices.IndexFunc(h.checker.fetches, func(f originFetch) bool { return f.id == id })
	if i < 0 {
		return nil
	}
	return &h.checker.fetches[i]
}

func (h *host) endFetch(id uint64) {
	h.checker.fetches = slices.DeleteFunc(h.checker.fetches, func(f originFetch) bool { return f.id == id })
}

// checkPullEnd checks a pull that has ended: each blob is complete and right, or no source was
// reachable. It runs between windows.
func (w *world) checkPullEnd(node int32) {
	h := w.hosts[node]
	if w.Topo.Nodes[node].Lie != vnet.Honest {
		return
	}
	w.checkBudget(h)
	for b := range h.pulls {
		p, d := &h.pulls[b], short(w.layers.list[b].digest)
		switch {
		case p.giveUpReason == 0 && (!p.complete() || p.verifiedAt == vnet.Never):
			h.violate("the pull of %s ended well with %d of %d pieces", d, p.count, p.have.Len())
		case p.giveUpReason == 0 && p.wrongCount > 0:
			h.violate("the pull of %s ended well with %d wrong pieces", d, p.wrongCount)
		case p.giveUpReason != 0:
			if source := w.reachableSource(h, int32(b)); source != "" {
				h.violate("gave up %s although %s had it all the time", d, source)
			}
		}
	}
}

// reachableSource returns the name of a source from which a host could have got a blob: the
// registry, or a node of its zone with a complete copy. Only a source that was there for the last
// StallTime counts, because a core gives up after that time. It returns "" if there was no
// such source.
func (w *world) reachableSource(h *host, b int32) string {
	since := h.now.Add(-swarm.StallTime)
	zone := w.Topo.Nodes[h.id].Zone
	home := w.Topo.OriginZone
	away := w.Topo.Scenario.Origin.Down || w.originDownUntil > since
	if home != zone {
		away = away || w.cutUntil[zone] > since || home >= 0 && w.cutUntil[home] > since
	}
	if !away && w.canDeliver(b, w.Net.Path(nil, vnet.OriginNode, h.id)) {
		return "the origin"
	}
	for _, i := range w.Topo.Zones[zone] {
		o := w.hosts[i]
		p := &o.pulls[b]
		whole := !o.dead && !o.stopped && w.Topo.Nodes[i].Lie == vnet.Honest && p.complete() && p.wrongCount == 0 && p.verifiedAt <= since
		if o != h && whole && w.canDeliver(b, w.Net.Path(nil, i, h.id)) {
			return w.Topo.Nodes[i].Name
		}
	}
	return ""
}

// canDeliver reports whether each of the links is fast enough to carry one piece of the blob
// within StallTime, the time after which a core gives up.
func (w *world) canDeliver(b int32, links []int32) bool {
	need := float64(w.layers.list[b].layout.PieceSize) / swarm.StallTime.Seconds()
	for _, l := range links {
		if w.Net.Capacity(l) < need {
			return false
		}
	}
	return true
}

// short returns the first digits of a digest, which are enough for messages to people.
func short(d digest.Digest) string { return d.Encoded()[:12] }
