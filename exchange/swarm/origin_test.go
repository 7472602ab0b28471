package swarm

import (
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

// seedScript is a script in which this node and "other" are seeds. It grants all leases that this
// node asks of the other seed, and notes when this node turns to the origin.
type seedScript struct {
	*script
	begun map[digest.Digest]Time
	last  FetchOrigin
}

func newSeedScript(t *testing.T) *seedScript {
	s := &seedScript{script: newScript(t, "host"), begun: map[digest.Digest]Time{}}
	s.step(Member{ID: "me", Zone: "a", Seed: true})
	s.step(Member{ID: "other", Zone: "a", Seed: true})
	return s
}

func (s *seedScript) follow(acts []Action) {
	for _, a := range acts {
		switch a := a.(type) {
		case FetchOrigin:
			s.last = a
			if s.begun[a.Digest] == 0 {
				s.begun[a.Digest] = s.now
			}
		case Send:
			if cl, ok := a.Msg.(Claim); ok && a.To == "other" && cl.State == ClaimWant {
				s.follow(s.step(Received{From: "other", Msg: Verdict{Digest: cl.Digest, Scope: cl.Scope, Granted: cl.Units}}))
			}
		}
	}
}

// seedStart is enough time for a seed to get a lease and to begin reading.
const seedStart = 4 * tickInterval

func (s *seedScript) wait(d time.Duration) {
	for end := s.now.Add(d); s.now < end; {
		s.follow(s.pass(time.Millisecond))
	}
}

// On a slow link the start of a blob has the link for itself: this node reads no further part of
// another blob until the first piece is here.
func TestStartOfBlobComesAlone(t *testing.T) {
	const size = 64 << 20
	s := newSeedScript(t)
	start, other := digest.FromString("1"), digest.FromString("2")
	want := func(d digest.Digest) {
		s.follow(s.step(Received{From: "host", Msg: AskSeed{Digest: d, Size: size, Origin: OriginRef{Registry: "r", Repository: "x"}}}))
	}
	want(start)
	s.wait(seedStart)
	if s.begun[start] == 0 {
		t.Fatal("the seed does not read the origin")
	}
	fetch := s.last.Fetch
	// The other seed reads the start of the second blob and tells its size.
	n := LayoutOf(size).Pieces()
	have := NewBitmap(n)
	have.Set(0)
	want(other)
	s.follow(s.step(Received{From: "other", Msg: Hello{Digest: other, Size: size, Want: true, Have: have}}))
	s.follow(s.step(Held{Digest: other, Size: size, Have: NewBitmap(n)}))
	s.wait(time.Second)
	if s.begun[other] != 0 {
		t.Fatal("the seed reads a part of another blob before the first piece is here")
	}
	s.follow(s.step(OriginSized{Digest: start, Fetch: fetch, Size: size, Ranges: true}))
	s.follow(s.step(Held{Digest: start, Size: size, Have: NewBitmap(n)}))
	s.follow(s.step(OriginPiece{Digest: start, Fetch: fetch, Piece: 0}))
	s.wait(100 * time.Millisecond)
	if s.begun[other] == 0 {
		t.Error("the seed does not read the other blob after the first piece")
	}
}

// A peer that told a wrong size may have believed a liar, so the first time it is not punished. If it
// goes on, this node asks it for nothing for a while and believes no size that it tells.
func TestPeerThatToldWrongSizes(t *testing.T) {
	s := newSeedScript(t)
	peer := s.c.member("other")
	for i, name := range []string{"1", "2", "3"} {
		d := digest.FromString(name)
		s.follow(s.step(Received{From: "host", Msg: AskSeed{Digest: d, Size: -1, Origin: OriginRef{Registry: "r", Repository: "x"}}}))
		s.wait(time.Second)
		s.follow(s.step(Received{From: "other", Msg: Hello{Digest: d, Size: 1 << 40, Want: true}}))
		if believes := s.c.blobs[d].size == 1<<40; believes != (i < 2) {
			t.Errorf("blob %s: the peer's size is believed: %v", name, believes)
		}
		s.follow(s.step(OriginSized{Digest: d, Fetch: s.last.Fetch, Size: 1 << 20, Ranges: true}))
		if s.c.distrusted(peer) != (i > 0) || s.c.isolated(peer) {
			t.Errorf("after %d wrong sizes: distrusted %v, isolated %v", i+1, s.c.distrusted(peer), s.c.isolated(peer))
		}
	}
}
