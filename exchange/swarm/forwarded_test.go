package swarm

import (
	"slices"
	"testing"
)

func TestForwardedPeerThatAnswersFirstIsNotAsked(t *testing.T) {
	const size = 4 << 20
	s := newScript(t)
	s.step(Member{ID: "direct", Zone: "a"})
	s.step(Member{ID: "hidden", Zone: "a", Unreachable: true, Forwarded: true})
	s.want(size)
	s.step(Reading{Digest: s.d, Reader: 1, End: -1})
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})
	if from := requested(s.have(size, false, "hidden", "direct")); !slices.Equal(from, []PeerID{"direct"}) {
		t.Errorf("the first piece is requested from %v", from)
	}
}
