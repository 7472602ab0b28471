package swarm

import (
	"slices"
	"testing"
	"time"
)

func TestSmallZonesBeginWithDifferentPieces(t *testing.T) {
	const size, rtt = 64 << 20, 30 * time.Millisecond
	firstPieces := func(zone, other string) []PieceIndex {
		s, cfg := newScript(t), DefaultConfig()
		cfg.Self, cfg.Zone = "me", zone
		s.c = New(cfg, 1)
		s.importFrom(size, Member{ID: "office", Zone: "hq", Seed: true, RTT: rtt}, Member{ID: "site", Zone: other, RTT: rtt})
		b := s.c.blobs[s.d]
		b.origin.speed().inflow.add(b.now, 10*turnRate)
		all := Hello{Digest: s.d, Size: size, Have: FullBitmap(LayoutOf(size).Pieces())}
		return requestedFrom("office", s.step(Received{From: "office", Msg: all}))
	}
	east, west := firstPieces("east", "west"), firstPieces("west", "east")
	shared := slices.ContainsFunc(east, func(p PieceIndex) bool { return slices.Contains(west, p) })
	if len(east) == 0 || len(west) == 0 || shared {
		t.Errorf("one zone requests %v, and the other %v", east, west)
	}
}
