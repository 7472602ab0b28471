package swarm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"pgregory.net/rapid"
)

// TestRandomEvents drives one core with random events: from a driver that keeps its contract, and
// from peers that say anything. After every step it recounts the core's state (Check) and
// compares its choices with those of slow and simple models (picker and slots).
func TestRandomEvents(t *testing.T) {
	var picks, hedges, imports, starts, bounces, losses int
	for range 4 { // imports are rare
		rapid.Check(t, func(t *rapid.T) {
			w := newWorld(t)
			w.run()
			picks, hedges, imports = picks+w.picker.picks, hedges+w.picker.hedges, imports+w.picker.imports
			starts, bounces = starts+w.slots.starts, bounces+w.slots.bounces
			losses += w.losses
		})
	}
	t.Logf("%d requests, %d hedges, %d imports, %d uploads, %d refused uploads, %d disk losses", picks, hedges, imports, starts, bounces, losses)
	for what, n := range map[string]int{"picks": picks, "hedges": hedges, "imports": imports, "uploads": starts, "bounces": bounces, "losses": losses} {
		if n == 0 && !testing.Short() {
			t.Errorf("no %s: the random events do not reach them any more", what)
		}
	}
}

// TestRandomUploads is TestRandomEvents for a node that has all blobs and gets many requests from
// peers.
func TestRandomUploads(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		for _, d := range w.disks {
			if d.partOf != d.size {
				w.hold(d)
			}
		}
		ops := []func(){w.request, w.request, w.request, w.request, w.request, w.served, w.served, w.served, w.news, w.tick, w.jump, w.lose, w.member, w.honest}
		for range 100 + w.pick("steps", 200) {
			ops[w.pick("event", len(ops))]()
		}
	})
}

// FuzzRandomEvents is TestRandomEvents for the fuzzer.
func FuzzRandomEvents(f *testing.F) {
	f.Fuzz(rapid.MakeFuzz(func(t *rapid.T) { newWorld(t).run() }))
}

// world is one core with a simulated driver and simulated peers.
type world struct {
	t      *rapid.T
	c      *Core
	now    Time
	disks  []*disk
	peers  []Member
	picker picker
	slots  slots

	asked   []RequestPiece // under way
	fetches []*reading
	xfers   uint64
	losses  int
}

// disk is what the simulated driver has stored of a blob.
type disk struct {
	digest    digest.Digest
	size      int64 // the true one
	openAs    int64 // size of the OpenBlob under way
	opening   bool
	verifying bool
	partOf    int64 // the size for which pieces are kept
	have      Bitmap

	streamed  bool
	suspect   bool   // streamed: pieces on disk may be lost
	kept, now Bitmap // streamed: pieces on disk, and pieces that may be in memory
}

// reading is an origin fetch under way.
type reading struct {
	FetchOrigin
	sized bool
	next  int
	last  int
	begun Time
}

func newWorld(t *rapid.T) *world {
	w := &world{t: t, now: Time(time.Second)}
	cfg := DefaultConfig()
	cfg.Self, cfg.Zone, cfg.Seed = "me", "a", w.coin("seed", 3)
	cfg.StripeBytes, cfg.RunBytes, cfg.UnsizedPatience = 4<<20, 8<<20, 10*time.Second
	cfg.Neighbours = 2 + w.pick("neighbours", 20)
	cfg.Outstanding, cfg.QueuedRequests, cfg.PerProvider = 1+w.pick("outstanding", 8), w.pick("waiting", 4), 1+w.pick("per provider", 3)
	cfg.Imports = 1 + w.pick("imports", 6)
	cfg.UploadSlots, cfg.FarSlots = 1+w.pick("slots", 4), 1+w.pick("far slots", 3)
	cfg.UploadQueue, cfg.ImportQueue = w.pick("queue", 4), w.pick("far queue", 4)
	if w.coin("large zone", 4) {
		cfg.SmallMesh, cfg.Cell = 3, 4+w.pick("cell", 4)
	}
	w.c = New(cfg, uint64(w.pick("core seed", 1<<20)))
	for i, size := range []int64{20<<20 + 7, 40 << 20, 1 << 20} {
		w.disks = append(w.disks, &disk{digest: digest.FromString(fmt.Sprint(i)), size: size, partOf: -1})
	}
	for i := range 9 {
		p := Member{ID: PeerID(fmt.Sprintf("p%d", i)), Zone: []string{"a", "a", "b"}[i%3], RTT: time.Duration(i%4) * time.Millisecond}
		w.peers = append(w.peers, p)
		w.step(p)
	}
	for _, d := range w.disks {
		w.begin(d)
	}
	return w
}

// hold puts a whole blob into the store.
func (w *world) hold(d *disk) {
	d.partOf, d.have = d.size, FullBitmap(LayoutOf(d.size).Pieces())
	w.step(Held{Digest: d.digest, Size: d.size, Have: d.have.Clone()})
}

// run makes random things happen, one after the other.
func (w *world) run() {
	for range 100 + w.pick("steps", 200) {
		w.event()
	}
}

// begin starts a blob as idle, wanted, or in the store, with peers that have some of it.
func (w *world) begin(d *disk) {
	switch w.pick("begin", 3) {
	case 0:
		return
	case 1:
		w.step(Wanted{Digest: d.digest, Size: d.size, Class: Background, Origin: OriginRef{Registry: "r", Repository: "x"}})
	case 2:
		w.hold(d)
	}
	w.opened()
	for _, p := range w.peers {
		w.step(Received{From: p.ID, Msg: w.hello(d)})
	}
}

// step hands the core an event, checks its state and choices, and carries out its actions.
func (w *world) step(ev Event) {
	w.t.Helper()
	w.slots.before(w.c, ev)
	w.picker.before(w.c, w.now, ev)
	acts := w.c.Step(w.now, ev, nil)
	w.log(ev, acts)
	Check(w.t, w.c)
	w.picker.after(w.t, w.c, ev, acts)
	w.slots.after(w.t, w.c, ev, acts)
	for _, a := range acts {
		w.obey(a)
	}
}

// log writes down events and actions; rapid prints them for the shortest run that fails.
func (w *world) log(ev Event, acts []Action) {
	var s strings.Builder
	fmt.Fprintf(&s, "%v %T%+v", time.Duration(w.now), ev, ev)
	for _, a := range acts {
		fmt.Fprintf(&s, "\n    %T%+v", a, a)
	}
	line := s.String()
	for i, d := range w.disks {
		line = strings.ReplaceAll(line, string(d.digest), fmt.Sprint("blob", i))
	}
	w.t.Log(strings.ReplaceAll(line, "swarm.", ""))
}

func (w *world) obey(a Action) {
	switch a := a.(type) {
	case OpenBlob:
		d := w.disk(a.Digest)
		d.opening, d.openAs = true, a.Size
	case RequestPiece:
		if d := w.disk(a.Digest); d.have.Has(a.Piece) || d.streamed && !d.now.Has(a.Piece) {
			w.t.Fatalf("piece %d is requested, and stored or not needed", a.Piece)
		}
		w.asked = append(w.asked, a)
	case CancelPiece:
		if rapid.IntRange(0, 3).Draw(w.t, "too late to cancel") > 0 {
			w.asked = slices.DeleteFunc(w.asked, func(r RequestPiece) bool { return r.To == a.To && r.Digest == a.Digest && r.Piece == a.Piece })
		}
	case FetchOrigin:
		for _, o := range w.fetches {
			crawls := w.now.Sub(o.begun) >= CrawlTime // a new connection may replace it
			if o.Digest == a.Digest && !w.disk(a.Digest).streamed && o.sized && !crawls && a.Count > 0 && int(a.First) < o.last && o.next < int(a.First)+int(a.Count) {
				w.t.Fatalf("fetch of %d+%d overlaps one of %d to %d", a.First, a.Count, o.next, o.last)
			}
		}
		w.fetches = append(w.fetches, &reading{FetchOrigin: a, begun: w.now})
	case StopOrigin:
		w.fetches = slices.DeleteFunc(w.fetches, func(f *reading) bool { return f.Fetch == a.Fetch })
	case Verify:
		d := w.disk(a.Digest)
		if !d.have.Full() || d.streamed {
			w.t.Fatalf("verify with %d of %d pieces stored", d.have.Count(), d.have.Len())
		}
		d.verifying = true
	case Discard:
		d := w.disk(a.Digest)
		d.have, d.kept = NewBitmap(d.have.Len()), NewBitmap(d.have.Len())
	case SetWindow:
		d := w.disk(a.Digest)
		if most := WindowBytes(LayoutOf(d.partOf)); int64(a.Now.Count())*LayoutOf(d.partOf).PieceSize > most {
			w.t.Fatalf("%d pieces in memory are too many", a.Now.Count())
		}
		d.now = a.Now
		for k := range d.have.words {
			d.have.words[k] &= d.kept.words[k] | d.now.words[k]
		}
	case GiveUp:
		d := w.disk(a.Digest)
		if d.verifying = false; d.streamed {
			d.streamed, d.have = false, d.kept.Clone()
		}
	}
}

func (w *world) disk(d digest.Digest) *disk {
	return w.disks[slices.IndexFunc(w.disks, func(o *disk) bool { return o.digest == d })]
}

// pick draws a number from 0 to n-1, all equally probable; rapid's own ranges favour the ends.
// When rapid simplifies a failing run, it tends towards 0.
func (w *world) pick(what string, n int) int {
	return int(mix(uint64(rapid.Uint32().Draw(w.t, what))) % uint64(n))
}

// coin returns true with a probability of 1/of.
func (w *world) coin(what string, of int) bool { return w.pick(what, of) == of-1 }

func (w *world) someDisk() *disk  { return w.disks[w.pick("blob", len(w.disks))] }
func (w *world) somePeer() PeerID { return w.peers[w.pick("peer", len(w.peers))].ID }
func (w *world) wait(what string) time.Duration {
	return time.Duration(w.pick(what, 40)) * time.Millisecond
}

func (w *world) bits(what string, n int) Bitmap {
	if w.coin("all of it", 4) {
		return FullBitmap(n)
	}
	b := NewBitmap(n)
	for i := range n {
		if w.coin(what, 3) {
			b.Set(PieceIndex(i))
		}
	}
	return b
}

// event makes one random thing happen.
func (w *world) event() {
	ops := []func(){
		w.tick, w.tick, w.tick, w.jump, w.member, w.lose, w.want, w.read, w.found,
		w.opened, w.opened, w.writeFails, w.diskLoses, w.transfer, w.transfer, w.transfer, w.transfer, w.origin, w.origin, w.origin,
		w.verified, w.dropped, w.request, w.request, w.request, w.served, w.served,
		w.honest, w.honest, w.honest, w.news, w.news, w.rumour, w.rumour,
	}
	ops[w.pick("event", len(ops))]()
}

// tick advances to the core's deadline. The core must not ask for another tick at once without
// doing anything.
func (w *world) tick() {
	at, ok := w.c.Deadline()
	if !ok {
		return
	}
	w.now = max(w.now, at)
	before := w.c.now
	acts := len(w.asked)
	w.step(Tick{})
	if next, ok := w.c.Deadline(); ok && next <= w.now && before == w.now && acts == len(w.asked) {
		w.step(Tick{})
		if next, ok := w.c.Deadline(); ok && next <= w.now {
			w.t.Fatalf("deadline %d at %d after two ticks: a busy loop", next, w.now)
		}
	}
}

func (w *world) jump() {
	w.now = w.now.Add([]time.Duration{0, time.Millisecond, 7 * time.Millisecond, 60 * time.Millisecond, time.Second, 1500 * time.Millisecond, 5 * time.Second, 20 * time.Second}[w.pick("jump", 8)])
	w.step(Tick{})
}

func (w *world) member() {
	m := &w.peers[w.pick("peer", len(w.peers))]
	m.Seed, m.Relay = w.coin("seed", 4), w.coin("relay", 4)
	w.step(*m)
}

func (w *world) lose() {
	switch {
	case w.coin("lose", 3):
		w.step(MemberLost{ID: w.somePeer()})
	case w.coin("full", 3):
		w.step(TurnedAway{ID: w.somePeer()})
	default:
		w.step(Reconnected{ID: w.somePeer()})
	}
}

func (w *world) want() {
	d := w.someDisk()
	size := d.size
	if w.coin("unknown size", 3) {
		size = -1
	} else if w.coin("wrong size", 8) {
		size = 30 << 20
	}
	var origin OriginRef
	if !w.coin("no origin", 6) {
		origin = OriginRef{Registry: "r", Repository: "x"}
	}
	w.step(Wanted{Digest: d.digest, Size: size, Origin: origin, Class: Class(w.pick("class", 2)), NoSeeds: w.coin("no seeds", 6)})
}

func (w *world) read() {
	d := w.someDisk()
	if w.coin("close", 4) {
		w.step(ReadClosed{Digest: d.digest, Reader: uint64(w.pick("reader", 2))})
		return
	}
	if w.coin("unwanted", 8) {
		w.step(Unwanted{Digest: d.digest})
		return
	}
	end := int64(-1)
	off := int64(w.pick("off", 40)) << 20
	if w.coin("range", 2) {
		end = off + 3<<20
	}
	w.step(Reading{Digest: d.digest, Reader: uint64(w.pick("reader", 2)), Off: off, End: end})
}

func (w *world) found() {
	w.step(ProvidersFound{Digest: w.someDisk().digest, Peers: []MemberRef{{ID: w.somePeer()}, {ID: w.somePeer()}, {ID: "stranger"}}, Done: w.coin("done", 2)})
}

// opened answers an OpenBlob.
func (w *world) opened() {
	for _, d := range w.disks {
		if !d.opening {
			continue
		}
		d.opening = false
		if w.coin("no room", 12) {
			w.step(OpenFailed{Digest: d.digest})
			return
		}
		if d.partOf != d.openAs {
			d.partOf, d.have = d.openAs, NewBitmap(LayoutOf(d.openAs).Pieces())
		}
		if w.coin("left by an earlier run", 4) {
			left := w.bits("left", d.have.Len())
			for i := range d.have.Len() {
				if left.Has(PieceIndex(i)) {
					d.have.Set(PieceIndex(i))
				}
			}
		}
		if w.coin("not kept", 5) {
			w.streamOnly(d, false)
			return
		}
		w.step(Held{Digest: d.digest, Size: d.openAs, Have: d.have.Clone()})
		return
	}
}

// writeFails makes a write to the disk fail during a session.
func (w *world) writeFails() {
	d := w.someDisk()
	if b := w.c.blobs[d.digest]; w.coin("breaks", 3) && !d.streamed && !d.opening && b != nil && b.state.fetches() && b.size == d.partOf {
		w.streamOnly(d, false)
	}
}

// diskLoses makes the disk lose pieces that could not be made durable.
func (w *world) diskLoses() {
	i := slices.IndexFunc(w.disks, func(d *disk) bool { return d.streamed && d.suspect })
	if i < 0 {
		return
	}
	d := w.disks[i]
	w.losses++
	lost := d.kept.without(w.bits("left", d.kept.Len()))
	d.kept, d.have = d.kept.without(lost), d.have.without(lost)
	w.step(PiecesLost{Digest: d.digest, Pieces: lost})
}

// streamOnly tells the core that the store cannot take a blob, so that its session goes on through
// memory. The core may end the session instead, if it knows no reader.
func (w *world) streamOnly(d *disk, suspect bool) {
	d.streamed, d.suspect, d.kept, d.now = true, suspect, d.have.Clone(), NewBitmap(d.have.Len())
	w.step(StreamOnly{Digest: d.digest, Size: d.partOf, Have: d.have.Clone(), Suspect: suspect})
	if b := w.c.blobs[d.digest]; b == nil || b.state != streaming {
		d.streamed = false
	}
}

// takes stores a piece that has come. Of a streamed blob, it keeps only a piece that a reader
// needs soon. consumed is true if the piece was not kept.
func (d *disk) takes(p PieceIndex) (consumed bool) {
	if !d.streamed || d.now.Has(p) {
		d.have.Set(p)
	}
	return !d.have.Has(p)
}

// transfer makes something happen to a piece request under way.
func (w *world) transfer() {
	if len(w.asked) == 0 {
		return
	}
	i := w.pick("request", len(w.asked))
	r := w.asked[i]
	if w.coin("started", 2) {
		w.step(PieceStarted{Digest: r.Digest, Piece: r.Piece, From: r.To})
		if w.coin("slow", 4) {
			w.step(PieceProgressed{Digest: r.Digest, Piece: r.Piece, From: r.To, Bytes: int64(w.pick("bytes", MinPieceSize))})
		}
		return
	}
	w.asked = slices.Delete(w.asked, i, i+1)
	if w.coin("failed", 3) {
		why := []Failure{FailedBusy, FailedBusy, FailedBusy, FailedTimeout, FailedReset, FailedNotFound, FailedProtocol, FailedHash, FailedDistrusted}[w.pick("why", 9)]
		w.step(PieceFailed{Digest: r.Digest, Piece: r.Piece, From: r.To, Why: why, Wait: w.wait("busy"), Load: uint8(w.pick("load", 12))})
		return
	}
	d := w.disk(r.Digest)
	if b := w.c.blobs[r.Digest]; b == nil || !b.state.knowsPieces() || b.size != d.partOf || int(r.Piece) >= d.have.Len() {
		return // the session is over: the driver drops the piece
	}
	w.step(PieceArrived{Consumed: d.takes(r.Piece), Digest: r.Digest, Piece: r.Piece, From: r.To, Took: w.wait("took") + 1, Attester: w.somePeer(), Hash: Hash{byte(w.pick("hash", 2))}})
}

// origin makes something happen to an origin fetch under way.
func (w *world) origin() {
	if len(w.fetches) == 0 {
		return
	}
	i := w.pick("fetch", len(w.fetches))
	f := w.fetches[i]
	end := func(ev Event) {
		w.fetches = slices.Delete(w.fetches, i, i+1)
		w.step(ev)
	}
	d := w.disk(f.Digest)
	switch {
	case w.coin("origin fails", 12):
		end(OriginFailed{Digest: f.Digest, Fetch: f.Fetch, Kind: OriginErrorKind(1 + w.pick("kind", 7))})
	case !f.sized:
		ranges := !w.coin("no ranges", 8)
		if !ranges && f.First > 0 {
			end(OriginFailed{Digest: f.Digest, Fetch: f.Fetch, Kind: OriginNoRange})
			return
		}
		n := LayoutOf(d.size).Pieces()
		f.sized, f.next, f.last = true, int(f.First), n
		if ranges && f.Count > 0 {
			f.last = min(n, int(f.First)+int(f.Count))
		} else if ranges && f.Bytes > 0 {
			f.last = min(n, int(f.Bytes/LayoutOf(d.size).PieceSize))
		}
		w.step(OriginSized{Digest: f.Digest, Fetch: f.Fetch, Size: d.size, Ranges: ranges})
	case f.next >= f.last:
		end(OriginDone{Digest: f.Digest, Fetch: f.Fetch})
	default:
		if b := w.c.blobs[f.Digest]; b == nil || !b.state.knowsPieces() || d.partOf != d.size {
			return // the driver waits for room
		}
		p := PieceIndex(f.next)
		f.next++
		w.step(OriginPiece{Digest: f.Digest, Fetch: f.Fetch, Piece: p, Consumed: d.takes(p)})
	}
}

func (w *world) verified() {
	for _, d := range w.disks {
		if !d.verifying {
			continue
		}
		d.verifying = false
		switch w.pick("verdict", 8) {
		case 0:
			w.step(VerifyFailed{Digest: d.digest})
		case 1:
			w.step(OpenFailed{Digest: d.digest})
		case 2, 3, 4:
			w.streamOnly(d, true)
		default:
			w.step(Verified{Digest: d.digest})
		}
		return
	}
}

// dropped makes the store lose a whole blob.
func (w *world) dropped() {
	d := w.someDisk()
	b := w.c.blobs[d.digest]
	if b == nil || b.state != held || !w.coin("drop", 4) {
		return
	}
	d.have, d.partOf = Bitmap{}, -1
	w.step(Dropped{Digest: d.digest})
}

// request makes a peer ask this node for a piece.
func (w *world) request() {
	w.xfers++
	w.step(PieceRequested{From: w.somePeer(), Digest: w.someDisk().digest, Piece: PieceIndex(w.pick("piece", 6)), Xfer: w.xfers})
}

// served ends an upload, or cancels a waiting request.
func (w *world) served() {
	all := append(slices.Clone(w.slots.active), w.slots.queue...)
	if len(all) == 0 {
		return
	}
	w.now = w.now.Add(w.wait("since"))
	w.step(PieceServed{Xfer: all[w.pick("upload", len(all))].xfer, OK: !w.coin("broken off", 4)})
}

// honest makes a peer send a truthful Hello, with random pieces.
func (w *world) honest() {
	w.say(w.hello(w.someDisk()))
}

func (w *world) hello(d *disk) Hello {
	return Hello{
		Digest: d.digest, Size: d.size, Want: w.coin("wants", 2), Reply: w.coin("reply", 2), Load: uint8(w.pick("load", 12)),
		Have: w.bits("has", LayoutOf(d.size).Pieces()), Leftovers: w.coin("leftovers", 5),
	}
}

// news makes a peer announce pieces.
func (w *world) news() {
	w.say(Have{Digest: w.someDisk().digest, Load: uint8(w.pick("load", 12)), Pieces: []Units{{First: uint32(w.pick("piece", 40)), Count: uint32(w.pick("pieces", 9))}}})
}

func (w *world) say(m Message) { w.step(Received{From: w.somePeer(), Msg: m}) }

// rumour makes a peer send any message, sensible or not.
func (w *world) rumour() {
	d := w.someDisk()
	units := []Units{{First: uint32(w.pick("unit", 50)), Count: uint32(w.pick("units", 50))}}
	switch w.pick("rumour", 12) {
	case 0:
		w.say(Hello{Digest: d.digest, Size: []int64{-1, 0, 30 << 20, 1 << 50}[w.pick("size", 4)], NoRange: w.coin("no ranges", 9), Have: w.bits("has", w.pick("bits", 90))})
	case 1:
		w.say(Bye{Digest: d.digest, Full: w.coin("full", 2)})
	case 2:
		w.say(Join{Digest: d.digest, Want: true})
	case 3:
		w.say(Members{Digest: d.digest, Peers: []MemberRef{{ID: w.somePeer(), Zone: "a"}, {ID: "me"}}})
	case 4, 5:
		w.say(AskSeed{Digest: d.digest, Size: d.size, Origin: OriginRef{Registry: "r", Repository: "x"}})
	case 6:
		w.say(Refuse{Digest: d.digest, Kind: OriginErrorKind(w.pick("kind", 10))})
	case 7, 8:
		w.say(Claim{Digest: d.digest, Scope: Scope(w.pick("scope", 4)), State: ClaimState(w.pick("state", 6)), Units: units})
	case 9:
		w.say(Verdict{Digest: d.digest, Scope: Scope(1 + w.pick("scope", 2)), Denied: []Denial{{Units: units[0], Holder: w.somePeer(), Done: w.coin("done", 2)}}})
	default:
		w.say(Verdict{Digest: d.digest, Scope: Scope(1 + w.pick("scope", 2)), Granted: units})
	}
}
