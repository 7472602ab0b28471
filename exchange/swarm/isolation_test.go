package swarm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

// These tests show that a registry, an image or a peer that hangs leaves room for all others.

var (
	hanging = OriginRef{Registry: "r", Repository: "hangs"}
	healthy = map[string]OriginRef{
		"another registry": {Registry: "other", Repository: "x"},
		"another image":    {Registry: "r", Repository: "x"},
	}
)

// ask lets the host ask this seed for a blob, and reports whether the seed fetches it.
func (s *seedScript) ask(name string, from OriginRef) (d digest.Digest, fetches bool) {
	d = digest.FromString(name)
	s.follow(s.step(Received{From: "host", Msg: AskSeed{Digest: d, Size: -1, Origin: from}}))
	return d, s.c.blobs[d].state.wanted()
}

// A seed reads on after the first part of a blob while its request for another blob gets no answer. A
// blob of the same image waits for a moment only.
func TestHangingOriginDoesNotStopSeed(t *testing.T) {
	const size = 80 << 20
	for name, row := range map[string]struct {
		origin OriginRef
		within time.Duration
	}{
		"another registry": {healthy["another registry"], tickInterval},
		"another image":    {healthy["another image"], tickInterval},
		"the same image":   {hanging, stillTime},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSeedScript(t)
			s.ask("hangs", hanging)
			d, _ := s.ask("comes", row.origin)
			s.wait(2 * seedStart)
			first := s.last
			s.follow(s.step(OriginSized{Digest: d, Fetch: first.Fetch, Size: size, Ranges: true}))
			s.follow(s.step(Held{Digest: d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())}))
			for p := range PieceIndex(first.Bytes / MinPieceSize) {
				s.wait(10 * time.Millisecond)
				if s.last == first && p+1 == PieceIndex(first.Bytes/MinPieceSize) {
					s.wait(PassTime) // the link is slow
				}
				s.follow(s.step(OriginPiece{Digest: d, Fetch: first.Fetch, Piece: p}))
			}
			s.follow(s.step(OriginDone{Digest: d, Fetch: first.Fetch}))
			if s.wait(row.within); first.Digest != d || s.last == first {
				t.Errorf("the last request is still %+v", s.last)
			}
		})
	}
}

// The blobs of one image that hang, or that its registry lacks, do not keep a seed from fetching others
// for the same host. The host is not blamed for them.
func TestSeedHasRoomBesideBrokenImage(t *testing.T) {
	for _, missing := range []bool{false, true} {
		s, fetched := newSeedScript(t), 0
		for i := range 3 * maxUnprovenOfImage {
			d, fetches := s.ask(fmt.Sprint(i), hanging)
			if !fetches {
				continue
			}
			if fetched++; missing {
				s.wait(seedStart)
				s.follow(s.step(OriginFailed{Digest: d, Fetch: s.last.Fetch, Kind: OriginNotFound}))
			}
		}
		if state := s.c.state(s.c.member("host")); fetched != maxUnprovenOfImage || state != usable {
			t.Errorf("missing %v: the seed has asked for %d blobs, and the host has state %d", missing, fetched, state)
		}
		for name, origin := range healthy {
			if _, fetches := s.ask(name, origin); !fetches {
				t.Errorf("missing %v: the seed refuses a blob of %s", missing, name)
			}
		}
		s.wait(refusalMemory)
		if _, fetches := s.ask("later", hanging); fetches != missing {
			t.Errorf("missing %v: later the seed fetches another blob of the image: %v", missing, fetches)
		}
	}
}

// A registry whose images all hang takes only its own share of a seed.
func TestSeedHasRoomBesideHangingRegistry(t *testing.T) {
	s, fetched := newSeedScript(t), 0
	for i := range maxUnproven + 10 {
		if _, fetches := s.ask(fmt.Sprint(i), OriginRef{Registry: "r", Repository: fmt.Sprint(i)}); fetches {
			fetched++
		}
	}
	if _, fetches := s.ask("comes", healthy["another registry"]); !fetches || fetched != maxUnproven {
		t.Errorf("the seed fetches %d blobs that hang; one of another registry: %v", fetched, fetches)
	}
}

// open makes the node want a blob of eight pieces, of which it has none, and which its neighbour "p" wants too.
func (s *script) open(name string, from OriginRef) digest.Digest {
	d := digest.FromString(name)
	s.step(Wanted{Digest: d, Size: 4 << 20, Origin: from})
	s.step(Held{Digest: d, Size: 4 << 20, Have: NewBitmap(8)})
	s.step(Received{From: "p", Msg: Hello{Digest: d, Size: 4 << 20, Want: true, Have: NewBitmap(8)}})
	return d
}

// Requests for pieces that trickle in at a peer leave places for the whole pieces of other images, also
// after the peer has refused one of them as busy.
func TestArrivingPiecesLeavePlaces(t *testing.T) {
	for name, origin := range healthy {
		s, following := newScript(t), 0
		s.step(Member{ID: "p", Zone: "a", Seed: true})
		for i := range 2 * maxPlaces {
			following += len(requested(s.step(Received{From: "p", Msg: Arriving{Digest: s.open(fmt.Sprint(i), hanging), Pieces: firstPiece}})))
		}
		s.step(PieceFailed{Digest: digest.FromString("0"), From: "p", Why: FailedBusy, Wait: time.Second, Load: 255})
		acts := s.step(Received{From: "p", Msg: Have{Digest: s.open("comes", origin), Pieces: firstPiece, Load: 255}})
		if following != maxFollowed || len(requested(acts)) != 1 {
			t.Errorf("%s: %d arriving pieces are requested, and then %v", name, following, acts)
		}
	}
}

// A peer that always refuses an arriving piece is not blamed, and this node does not wait for it for ever.
func TestRefusedArrivingPieceIsReadFromOrigin(t *testing.T) {
	s := newScript(t)
	s.step(Member{ID: "p", Zone: "a", Seed: true})
	d := s.open("hangs", hanging)
	acts := s.step(Received{From: "p", Msg: Arriving{Digest: d, Pieces: firstPiece}})
	for end := s.now.Add(2 * lastResort); s.now < end; acts = append(acts, s.pass(100*time.Millisecond)...) {
		if slices.ContainsFunc(acts, func(a Action) bool { f, ok := a.(FetchOrigin); return ok && f.First == 0 }) {
			if s.c.distrusted(s.c.member("p")) {
				t.Error("the peer is distrusted")
			}
			return
		}
		if len(requested(acts)) > 0 {
			s.step(PieceFailed{Digest: d, From: "p", Why: FailedBusy, Wait: time.Second})
		}
		acts = s.step(Received{From: "p", Msg: Hello{Digest: d, Size: 4 << 20, Want: true, Reply: true, Have: NewBitmap(8)}})
	}
	t.Error("the piece is not read from the origin")
}

// Uploads of pieces that trickle in here leave slots for the whole pieces of other images.
func TestArrivingPiecesLeaveSlots(t *testing.T) {
	s := newScript(t, "p", "q", "r")
	slots := s.c.cfg.UploadSlots
	for i := range slots + 1 {
		d := s.open(fmt.Sprint(i), hanging)
		s.step(Received{From: "p", Msg: Have{Digest: d, Pieces: firstPiece}})
		s.c.blobs[d].requests.cancelAll() // "p" has not so many places
		s.c.blobs[d].passing.beginRead(0)
		s.step(PieceRequested{From: []PeerID{"q", "r"}[i%2], Digest: d, Xfer: uint64(i)})
		s.c.uploads.nextAt = 0
	}
	s.step(Held{Digest: s.d, Size: 4 << 20, Have: FullBitmap(8)})
	if u := &s.c.uploads; len(u.active) != slots || !s.serves("q", 0, 100) {
		t.Errorf("%d uploads are under way, %d wait", len(u.active), len(u.queue))
	}
}

// A peer that takes no bytes neither holds all slots for other zones, nor the only copy of a piece.
func TestHangingPeerLeavesUploads(t *testing.T) {
	s := newScript(t, "hangs", "near")
	s.step(Member{ID: "hangs far", Zone: "b"})
	s.step(Member{ID: "far", Zone: "b"})
	s.step(Held{Digest: s.d, Size: 16 << 20, Have: FullBitmap(32)})
	for i := range s.c.cfg.FarSlots {
		if s.pass(defaultInterval); !s.serves("hangs far", PieceIndex(i), uint64(i)) {
			t.Fatalf("upload %d does not start", i)
		}
	}
	if s.pass(stillTime); !s.serves("far", 0, 100) {
		t.Error("another peer of that zone is not served")
	}
	if s.pass(defaultInterval); !s.serves("hangs", 20, 101) {
		t.Fatal("the first copy does not start")
	}
	if s.pass(defaultInterval); s.serves("near", 20, 102) || !slices.Contains(s.pass(stillTime), Action(ServePiece{Xfer: 102})) {
		t.Error("the second copy does not wait for a while, and then start")
	}
}

// A client that is late because its image hangs at the seed does not make this node read other images
// of that registry itself.
func TestOnlyLateImageIsReadTwice(t *testing.T) {
	s := newScript(t)
	s.step(Member{ID: "p", Zone: "a", Seed: true})
	pull := func(name string, from OriginRef) digest.Digest {
		d := s.open(name, from)
		s.step(Reading{Digest: d, Reader: 1, End: -1})
		s.step(Received{From: "p", Msg: OriginSpeed{Digest: d, Rate: 1e9}})
		return d
	}
	reads := func(d digest.Digest, acts []Action) bool {
		return slices.ContainsFunc(acts, func(a Action) bool { f, ok := a.(FetchOrigin); return ok && f.Digest == d })
	}
	late := pull("hangs", hanging)
	s.step(Received{From: "p", Msg: Have{Digest: late, Pieces: []Units{{Count: 8}}}})
	if !reads(late, s.pass(5*slack/2)) {
		t.Fatal("the late image is not read from the origin")
	}
	other := pull("comes", healthy["another image"])
	s.step(Received{From: "p", Msg: Have{Digest: other, Pieces: []Units{{Count: 8}}}})
	if reads(other, s.pass(slack*9/10)) {
		t.Error("the other image is read from the origin before it is late")
	}
}
